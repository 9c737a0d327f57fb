// Package docs runs the programs and commands of the manual, and checks its links.
package docs

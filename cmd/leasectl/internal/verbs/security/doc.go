// Package security has the commands for certificates and users: ca and user.
package security

// Package render formats leasectl's output: aligned tables, durations and sizes, JSON, and the screens of top and doctor.
//
// Text from a server must not control the operator's terminal. A Screen replaces control characters itself. Pass such text through
// Quote, OneLine or TerminalValue before it goes into a Table or is printed directly.
package render

// Package spool keeps diagnostics from holding up the work that they describe.
//
// A log, an audit file or an exporter of spans can block for any time, as a pipe does that nobody reads. So a [Queue]
// calls it on another goroutine, and drops and counts what it has no room for.
package spool

// Package turn runs the handler of a durable kind, and collects what its turns change in one entry.
//
// A [Turn] is what a handler sees. A [Batch] evaluates requests one after the other on a fork of the
// partition's state, so each turn sees the earlier ones, and writes the same changes to its entry. A
// turn that fails, panics or exceeds a limit leaves both as they were.
//
// The package is pure. It has no timers, sends nothing, and takes time and randomness from its caller.
package turn

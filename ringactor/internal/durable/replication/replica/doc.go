// Package replica implements the state machine that every replica of a durable partition runs. It applies entries to a
// [State], and writes and reads the snapshots and checkpoints of that state. It never decodes an app's messages.
package replica

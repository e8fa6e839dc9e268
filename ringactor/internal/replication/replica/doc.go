// Package replica is what every replica of a durable partition does: it applies entries to a [State],
// and writes and reads the snapshots and checkpoints of that state. It never decodes an app's messages.
package replica

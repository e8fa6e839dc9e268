// Package logbase has the types that the log store shares with snapshots and checkpoints. Package
// logstore exports them. They are defined here because logstore imports the other two.
package logbase

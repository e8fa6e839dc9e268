// Package budget keeps account of the logs and the states of all replicas on a node.
//
// Each replica reports its sizes to its [Account]. The [Ledger] adds them up, asks the replicas
// with the longest logs to compact them, and says whether a state may grow. It reads no clock and
// starts no goroutine. All methods are safe for concurrent use.
package budget

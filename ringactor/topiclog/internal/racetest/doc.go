// Package racetest uses a log from many goroutines on real nodes, because simulated tests show the race detector nothing.
// It is a package of its own, so that the gate needn't compile the test kit, the commands or the node's tests for the detector.
package racetest

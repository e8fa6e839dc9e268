// Package serving has the messages by which the rest of a node learns whether the server of a partition
// handles requests. The status of the cluster asks that on the node whose replica leads.
package serving

// Get asks the server. Local message; the answer is a [*Status].
type Get struct{}

// Status answers Get.
type Status struct {
	// Obstacle says why the server handles no requests at the moment. It is empty if it does.
	Obstacle string
}

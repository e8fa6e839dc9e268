package vitals

// GetServing asks the server of a partition, on the node whose replica leads, whether it handles requests.
// Local message; the answer is a [*Serving].
type GetServing struct{}

// Serving answers GetServing.
type Serving struct {
	// Obstacle says why the server handles no requests at the moment. It is empty if it does.
	Obstacle string
}

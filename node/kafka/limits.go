package kafka

import "time"

const (
	maxConnections = 4096
	// maxPipelined limits the Produce requests of a connection that wait for their answers.
	maxPipelined = 128

	// A Produce request is read batch by batch, so it can be as large as Kafka's clients make it by default.
	maxProduceBytes = 128 << 20
	maxRequestBytes = 2 << 20
	// maxStrangerBytes applies until a client has signed in.
	maxStrangerBytes = 8 << 10
	// maxElements limits the elements in all arrays of a request. elementCost is the memory that one of them takes,
	// together with its part of the answer.
	maxElements, elementCost = 1 << 16, 320
)

const (
	idleTimeout   = 10 * time.Minute
	signInTimeout = 10 * time.Second
	// While others wait for the memory that a connection holds, it has stallTimeout to send or take an eighth of a message.
	stallTimeout = time.Second
	// sweepInterval is the time between two checks of these timeouts.
	sweepInterval = 250 * time.Millisecond
)

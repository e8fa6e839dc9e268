package wire

import (
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/access/oauth"
)

const (
	// maxPipelined limits the Produce requests of a connection that wait for their answers.
	maxPipelined = 128

	// A Produce request is read batch by batch, so it can be as large as Kafka's clients make it by default.
	maxProduceBytes = 128 << 20
	MaxRequestBytes = 2 << 20
	// MaxUnauthenticatedBytes applies until a client has signed in.
	MaxUnauthenticatedBytes = 8 << 10
	// MaxSignInBytes applies to the messages of SASL instead, at any time.
	MaxSignInBytes = oauth.MaxTokenBytes + 1<<10
	// MaxElements limits the elements in all arrays of a request. ElementCost is the memory that one of them takes,
	// together with its part of the answer.
	MaxElements, ElementCost = 1 << 16, 320
)

const (
	IdleTimeout   = 10 * time.Minute
	SignInTimeout = 10 * time.Second
	// While others wait for the memory that a connection holds, it has StallTimeout to send or take an eighth of a message.
	StallTimeout = time.Second
	// SweepInterval is the time between two checks of these timeouts.
	SweepInterval = 250 * time.Millisecond
)

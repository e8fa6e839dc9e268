package actors

import (
	"encoding/hex"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// Env is an actor's only source of time, random numbers and ids, so that a simulation can control them. Each actor system has one. Implementations are safe for
// concurrent use; the generators that Rand returns are not.
type Env interface {
	// Now returns the wall clock. It may jump: use it for timestamps, not for deadlines.
	Now() time.Time
	// Boot returns the time since the machine started, including the time that it was suspended. It never goes back. Go's monotonic clock
	// stops while a machine is suspended.
	Boot() time.Duration
	// After delivers msg to pid after d, as a system message if it is an actor.SystemMessage. Where d is zero or less, it delivers msg as soon as possible, but not
	// before After returns.
	After(d time.Duration, pid *actor.PID, msg any) Timer
	// Rand returns a new generator for a named stream. Call it once and keep the generator, because each call returns a different sequence.
	Rand(stream string) *rand.Rand
	// NewID returns a random id.
	NewID() ID
}

// Timer is a message that [Env.After] will deliver. Stop reports whether it prevented the delivery. It can't remove a message that is already in the mailbox, so a
// receiver must check whether a timer's message is still current.
type Timer interface{ Stop() bool }

// ID is a random id of 128 bits.
type ID [16]byte

// String returns the id as 32 hexadecimal digits.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// IsZero reports whether the id is not set.
func (id ID) IsZero() bool { return id == ID{} }

// IDFromBytes converts 16 bytes to an id, and returns false for any other number of bytes.
func IDFromBytes(b []byte) (ID, bool) {
	var id ID
	if len(b) != len(id) {
		return ID{}, false
	}
	copy(id[:], b)
	return id, true
}

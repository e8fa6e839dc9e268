package leader

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// delayed is a first-in, first-out queue whose values each wait for a time before they are released.
type delayed[T any] []delay[T]

type delay[T any] struct {
	what  T
	until time.Duration // on Env.Boot
}

// add queues a value for release after wait. It sets no timer, so the caller must make the server advance or wake up.
func (d *delayed[T]) add(s *shared, what T, wait time.Duration) {
	*d = append(*d, delay[T]{what, s.env.Boot() + wait})
}

// release passes the values that have waited long enough to the function to, and sets the server's timer
// for the next value.
func (d *delayed[T]) release(ctx actor.Context, s *shared, to func(T)) {
	for ; len(*d) > 0; *d = (*d)[1:] {
		if left := (*d)[0].until - s.env.Boot(); left > 0 {
			s.wakeIn(ctx, left)
			return
		}
		to((*d)[0].what)
	}
	*d = nil
}

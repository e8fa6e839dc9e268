package leader

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// delayed holds things back, and releases them in the order in which they came.
type delayed[T any] []delay[T]

type delay[T any] struct {
	what  T
	until time.Duration // on Env.Boot
}

// add holds something back for a time. The server must advance or wake up afterwards.
func (d *delayed[T]) add(s *shared, what T, wait time.Duration) {
	*d = append(*d, delay[T]{what, s.env.Boot() + wait})
}

// release passes on what has waited long enough, and wakes the server for the rest.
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

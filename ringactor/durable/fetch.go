package durable

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/internal/stored"
)

// fetchersMax is how many keys of a partition are read from the disk at the same time.
const fetchersMax = 16

// fetching reads the records of cold keys in children of the server, which meanwhile serves the
// other keys. The children only fill the caches: the turn reads the records again.
type fetching struct {
	next    []*keyQueue // parked keys that wait for a child
	running int
}

// fetched is the message of a child.
type fetched struct {
	owner *server
	key   *keyQueue
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*fetched) IgnoreDeadLetterLogging() {}

// enqueue queues a request, and parks its key if its turn would wait for the disk.
func (s *server) enqueue(r *request) {
	cold := s.serving && s.head.base != nil && !r.ofRuntime && s.waiting.countOf(r.key) == 0 && !s.head.isWarm(r.key, r.id)
	if k := s.waiting.add(r, cold); cold {
		s.metrics.fetches.Add(1)
		s.fetching.next = append(s.fetching.next, k)
	}
}

func (s *State) isWarm(key string, id []byte) bool {
	return s.keys.Warm(key) && s.collections.Warm(key) && (len(id) == 0 || s.ids.Warm(keyID{key, string(id)}.key()))
}

// fetch starts children for the parked keys.
func (s *server) fetch(ctx actor.Context) {
	for f := &s.fetching; len(f.next) > 0 && f.running < s.around.low.Int(lowered.Fetchers, fetchersMax); f.next = f.next[1:] {
		k := f.next[0]
		if !k.parked {
			continue
		}
		f.running++
		state, key, id := s.head, k.first.key, k.first.id
		ctx.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*actor.Started); !ok {
				return
			}
			_ = stored.Catch(func() { // the turn meets the fault again
				state.collections.Fetch(key)
				if state.Get(key); len(id) > 0 {
					state.requestID(key, id)
				}
			})
			ctx.Send(ctx.Parent(), &fetched{s, k})
			ctx.Stop(ctx.Self())
		}))
	}
}

func (s *server) onFetched(ctx actor.Context, m *fetched) {
	if m.owner != s { // this actor has restarted
		return
	}
	s.fetching.running--
	s.waiting.unpark(m.key)
	s.fetch(ctx)
	s.flush(ctx)
}

// turn runs all that the server does for one message. If the state can't be read, the server begins
// again as after an election: the replica has halted, or has a later state by then.
func (s *server) turn(ctx actor.Context, f func()) {
	if s.serving {
		began := s.env.Boot()
		defer func() { s.review.busy.time += s.env.Boot() - began }()
	}
	s.afterFault(ctx, stored.Catch(s.followCheckpoint))
	s.afterFault(ctx, stored.Catch(f))
}

func (s *server) afterFault(ctx actor.Context, err error) {
	if err == nil {
		return
	}
	s.log.Debug("the state can't be read", zap.Error(err))
	s.metrics.restarts.Add(1)
	if s.watchdog != nil {
		s.watchdog.running.Store(nil)
	}
	s.stepDown(ctx, s.term, s.leader)
	s.env.After(retryDelay, ctx.Self(), &retry{s.resets})
}

// ask is actors.Ask with the answer in a turn.
func (s *server) ask(ctx actor.Context, to *actor.PID, request any, timeout time.Duration, then func(any, error)) {
	actors.Ask(ctx, to, request, timeout, func(res any, err error) { s.turn(ctx, func() { then(res, err) }) })
}

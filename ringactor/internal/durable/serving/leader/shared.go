package leader

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/split"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// shared is what all parts of a server read: who leads, and the state that the leader works on. Only
// the server and its pipeline change it, except for entryNeeded.
type shared struct {
	owner

	name    string // the name of the partition's Raft group
	p       turn.Partition
	replica *replica.Replica
	cluster *Cluster
	crashes *crashes.Guard // may be nil
	pulse   vitals.Pulse
	env     actors.Env
	log     *zap.Logger
	metrics instruments
	random  interface{ Uint64() uint64 }
	group   *actor.PID
	node    uint64 // id of this node, 0 until the group has answered

	term   uint64
	leader *consensus.Peer
	// resets counts how often the server has discarded what was in flight. Answers to questions that
	// were asked with an earlier value are ignored.
	resets uint64
	// serving says that this node leads, and that head includes everything that earlier leaders committed.
	serving bool

	// head is the state after all entries in flight. Turns run on it, but whatever can't be taken back,
	// such as sending a message or starting an activity, goes by the state that the replica has applied.
	head     replica.State
	inFlight []*batch // batches that are proposed and not yet applied, oldest first
	// entryNeeded makes the next batch an entry, even if it is empty or changes nothing.
	entryNeeded bool

	wakeAlarm actors.Alarm
	// known caches the result of course, with the directory and the share from which it was computed.
	known struct {
		split.Course
		directory keymap.Directory
		share     *keymap.Share
	}
}

// owner lists the methods of the server that its parts may call.
type owner interface {
	advance(ctx actor.Context)
	restart(ctx actor.Context, err error, delay time.Duration)
	guard(ctx actor.Context, f func())
}

func (s *shared) leads() bool { return s.node != 0 && s.leader.GetNodeId() == s.node }

// course returns the current phase of the partition's split, according to the head and the newest metadata.
func (s *shared) course() split.Course {
	if k, directory := &s.known, s.p.Directory(); directory != k.directory || s.head.Share != k.share {
		k.directory, k.share = directory, s.head.Share
		k.Course = split.CourseOf(k.share, s.p.Group, s.p.Origin, directory)
	}
	return s.known.Course
}

// isOpen reports whether this node serves the partition, and no split keeps it from running turns.
func (s *shared) isOpen() bool {
	phase := s.course().Phase
	return s.serving && phase != split.Rewriting && phase != split.Filling && !s.head.Share.Rests()
}

// runsApp reports whether reminders, activities and waiting messages may run.
func (s *shared) runsApp() bool {
	g := s.p.Gate(s.head.Tx(), s.head.Share)
	return !g.StandIn && !g.AppPaused
}

// wakeUp is the timer that calls advance.
type wakeUp struct{ _ byte }

// wakeIn makes the server advance after a time, or earlier.
func (s *shared) wakeIn(ctx actor.Context, d time.Duration) {
	s.wakeAlarm.Set(ctx, s.env.Boot()+d, &wakeUp{})
}

// ask is like actors.Ask, but runs the callback inside [server.guard], like the handling of any message.
func (s *shared) ask(ctx actor.Context, to *actor.PID, request any, timeout time.Duration, then func(any, error)) {
	actors.Ask(ctx, to, request, timeout, func(res any, err error) { s.guard(ctx, func() { then(res, err) }) })
}

// inOrder returns the values of a map in the order of their keys, so that a simulation can be replayed.
func inOrder[K cmp.Ordered, V any](m map[K]V) []V {
	values := make([]V, 0, len(m))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		values = append(values, m[key])
	}
	return values
}

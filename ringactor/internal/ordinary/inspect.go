package ordinary

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// The requests of operators come in the routers' streams, without a key. The server answers them itself.

// ratePeriod is the least time that the rate of messages is about, once the server has served for so long.
const ratePeriod = 30 * time.Second

// figures counts what has happened since the server began to serve.
type figures struct {
	messages, restarts uint64
	deadLetters        atomic.Uint64 // the actors count too
	older, newer       reading
}

// reading is the count of messages at some time.
type reading struct {
	at       time.Duration
	messages uint64
}

func (f *figures) reset(now time.Duration) {
	f.messages, f.restarts = 0, 0
	f.deadLetters.Store(0)
	f.older, f.newer = reading{at: now}, reading{at: now}
}

func (f *figures) review(now time.Duration) {
	if now-f.newer.at >= ratePeriod {
		f.older, f.newer = f.newer, reading{now, f.messages}
	}
}

// tallied is a metric that also adds to one of the figures.
type tallied struct {
	metric actors.Counter
	figure *atomic.Uint64
}

func (t tallied) Add(n uint64) {
	t.metric.Add(n)
	t.figure.Add(n)
}

// inspect answers an operator, or returns why it can't.
func (ks *keyTable) inspect(m *message, now time.Duration) *partition.Failed {
	var answer proto.Message
	switch request, _ := protocol.Unpack(m.content.packed()); request := request.(type) { // an error gives no known type
	case *protocol.GetActorStats:
		answer = ks.stats(now)
	case *protocol.ListActors:
		answer = ks.list(request, now)
	default:
		return failed(partition.CodeInvalid, "a request needs a key")
	}
	ks.sessions.answer(m, replyOf(answer))
	return nil
}

func (ks *keyTable) stats(now time.Duration) *protocol.ActorStats {
	stats := &protocol.ActorStats{
		Node:        ks.tenure.node,
		Messages:    ks.figures.messages - ks.figures.older.messages,
		SpanMs:      (now - ks.figures.older.at).Milliseconds(),
		Restarts:    ks.figures.restarts,
		DeadLetters: ks.figures.deadLetters.Load(),
		Moves:       ks.tenure.moves,
	}
	for _, k := range ks.all() {
		waiting := k.mailbox.length()
		stats.Keys++
		stats.Waiting += waiting
		stats.LongestMailbox = max(stats.LongestMailbox, waiting)
	}
	return stats
}

func (ks *keyTable) list(request *protocol.ListActors, now time.Duration) *protocol.ActorList {
	list := &protocol.ActorList{}
	if request.GetKey() != "" {
		if k := ks.byName[ks.nameOf(request.GetKey())]; k != nil {
			list.Actors = append(list.Actors, ks.viewOf(k, now))
		}
		return list
	}
	keys := slices.DeleteFunc(ks.all(), func(k *key) bool {
		name := ks.shownName(k)
		return name <= request.GetAfter() || !strings.HasPrefix(name, request.GetPrefix())
	})
	slices.SortFunc(keys, func(a, b *key) int { return strings.Compare(a.name, b.name) })
	count := min(len(keys), int(request.GetLimit()))
	for _, k := range keys[:count] {
		list.Actors = append(list.Actors, ks.viewOf(k, now))
	}
	list.More = count < len(keys)
	return list
}

// shownName returns a key that leads to the actor.
func (ks *keyTable) shownName(k *key) string {
	if ks.host.singleton {
		return keymap.NumberedKey(ks.id.Partition)
	}
	return k.name
}

func (ks *keyTable) viewOf(k *key, now time.Duration) *protocol.ActorView {
	view := &protocol.ActorView{
		Key:       ks.shownName(k),
		Partition: ks.id.Partition,
		Node:      ks.tenure.node,
		IdleMs:    (now - max(k.usedAt, ks.tenure.since)).Milliseconds(),
		Waiting:   k.mailbox.length(),
	}
	if a := k.activation; a != nil {
		view.Runs, view.AgeMs = true, (now - a.startedAt).Milliseconds()
	}
	return view
}

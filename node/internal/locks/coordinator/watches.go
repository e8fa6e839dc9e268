package coordinator

import (
	"cmp"
	"container/list"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/configkeys"
	"github.com/hupe1980/rivven-cluster/node/internal/health/events"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// An answer ends with the revision that takes it above answerBytes.
	answerBytes = 1 << 20
	// revisionsPerRead is the number of revisions that are copied from the history at once.
	revisionsPerRead = 64
	// leaderlessWait is how long a watch waits on a node that knows no leader.
	leaderlessWait = time.Second
	probeInterval  = 20 * time.Millisecond
)

// watches has the calls that wait for changes of keys. A watcher has no queue, only a position in the
// node's history, which may be ahead of the events that this actor has handled.
type watches struct {
	*coordinator
	history *events.Log[[]client.ConfigEvent] // by revision
	waiting *list.List                        // of *watch
}

type watch struct {
	coordapi.ChangesRequest
	call *call
}

func newWatches(a *coordinator) watches {
	history := cmp.Or(a.cfg.History, events.NewLog[[]client.ConfigEvent](configkeys.MaxBytes))
	return watches{coordinator: a, history: history, waiting: list.New()}
}

func (x *watch) selects(c client.ConfigEvent) bool { return strings.HasPrefix(c.Key, x.Prefix) }

func (w *watches) accept(ctx actor.Context, c *call, r coordapi.ChangesRequest) {
	x := &watch{r, c}
	if r.After <= w.history.Last() {
		w.begin(ctx, x)
		return
	}
	read(ctx, &w.requests, c, &metadata.GetDigest{}, func(_ *metadata.StateDigest, index uint64) {
		if r.After > index {
			w.lose(ctx, x, "the cluster has not reached it, and may have been restored")
			return
		}
		w.begin(ctx, x)
	})
}

func (w *watches) begin(ctx actor.Context, x *watch) {
	if w.answer(ctx, x, x.Wait <= 0) {
		return
	}
	if w.leader == nil {
		x.Wait = min(x.Wait, leaderlessWait)
	}
	element := w.waiting.PushBack(x)
	w.await(ctx, x.call, x.Wait, func() {
		if !w.answer(ctx, x, w.leader != nil) {
			w.fail(ctx, x.call, coordapi.Errorf(coordapi.ErrUnavailable, "this node knows no leader, so it may miss changes"))
		}
	}, func() { w.waiting.Remove(element) })
	if x.Until != 0 {
		w.probe(ctx, x.call)
	}
}

// probe asks for the replica's index until a call is answered, because entries without a command
// have no event. The status is a message, so that it can't overtake the events that it counts.
func (w *watches) probe(ctx actor.Context, c *call) {
	if !c.finished {
		ctx.Request(w.cfg.Meta, &consensus.GetStatus{})
		w.after(ctx, probeInterval, func() { w.probe(ctx, c) })
	}
}

// onStatus passes over a replica that loads its state or has halted, which may count a snapshot of
// which no event has told.
func (w *watches) onStatus(ctx actor.Context, status *consensus.Status) {
	if w.self != nil && !status.GetLoading() && status.GetHalted() == "" {
		w.seen = max(w.seen, status.GetApplied())
		w.history.Skip(status.GetApplied())
		w.wake(ctx, status.GetApplied(), nil)
	}
}

func (w *watches) onApplied(ctx actor.Context, m *consensus.Applied) {
	if changes := configkeys.Record(w.history, m); len(changes) > 0 {
		w.wake(ctx, m.Entry.Index, changes)
	}
}

// wake answers the watches that a revision concerns. The others move past it, so that changes of
// other keys never push their position out of the history.
func (w *watches) wake(ctx actor.Context, revision uint64, changes []client.ConfigEvent) {
	for element := w.waiting.Front(); element != nil; {
		x := element.Value.(*watch)
		element = element.Next()
		if !slices.ContainsFunc(changes, x.selects) {
			x.After = max(x.After, revision)
			if x.Until == 0 {
				continue
			}
		}
		w.answer(ctx, x, false)
	}
}

// answer answers a watch if there is something to say, or in any case, and reports whether it did.
func (w *watches) answer(ctx actor.Context, x *watch, inAnyCase bool) bool {
	out := coordapi.Changes[coord.Update]{Cluster: w.cfg.ClusterID}
	for size, more := 0, true; more && size < answerBytes; {
		page := w.history.Read(x.After, revisionsPerRead)
		if page.Lost {
			w.lose(ctx, x, "this node no longer has them")
			return true
		}
		x.After, more = page.Last, page.Changed == nil
		for _, changes := range page.Values {
			update := coord.Update{Revision: changes[0].Revision}
			for _, c := range changes {
				if x.selects(c) {
					entry := coord.Entry{Key: c.Key, Value: c.Value, Revision: c.Revision, Lease: c.Lease}
					update.Changes = append(update.Changes, coord.Change{Entry: entry, Deleted: c.Type == client.ConfigDelete})
					size += configkeys.Size(c)
				}
			}
			if len(update.Changes) > 0 {
				out.Updates = append(out.Updates, update)
			}
			if size >= answerBytes {
				x.After = update.Revision
				break
			}
		}
	}
	if len(out.Updates) == 0 && !inAnyCase && (x.Until == 0 || x.After < x.Until) {
		return false
	}
	out.Revision = x.After
	w.reply(ctx, x.call, out)
	return true
}

func (w *watches) lose(ctx actor.Context, x *watch, why string) {
	if !x.call.finished {
		w.metrics.lost.Add(1)
	}
	w.fail(ctx, x.call, coordapi.Errorf(coordapi.ErrHistoryLost, "the changes after revision %d are not known, %s: list the keys again", x.After, why))
}

package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// The invariants of TestWork.
const (
	workOnce     = "work: a request takes effect once"
	workOutcome  = "work: each call and activity has one outcome"
	workAnswer   = "work: a deferred request has one answer"
	workRoom     = "work: no accepted message is refused for room"
	workSilenced = "work: a superseded attempt is silenced"
	workSettles  = "work: all work ends"
	// These hold in worlds whose only events are planned moves.
	workUncut    = "work: a planned move cuts nothing off"
	workProgress = "work: an attempt gets the last progress"
	workLimited  = "work: no limit is exceeded"
	workFair     = "work: no key waits for another's backlog"
)

// TestWork has clients wait for deferred replies, behind which keys run activities, call each other and
// broadcast. Three quarters of the worlds have the faults of TestSplits, and half of those an operator
// who pauses keys. The others only have planned moves, and one key with a backlog.
func TestWork(t *testing.T) { testkit.Run(t, testkit.Scenario{Vary: varyWork, Parallel: true}) }

func varyWork(r *rand.Rand, s *testkit.Scenario) {
	o := &office{calm: r.IntN(4) == 0, concurrency: 1 + r.IntN(4), keys: 1 + r.IntN(6)}
	if o.calm {
		s.Configure = func(int, *node.Config) {}
		s.Chaos = testkit.Plan{Transfer: 2 * time.Second, Move: time.Duration(r.IntN(2)) * 4 * time.Second}
	} else {
		varySums(r, s)
		varyTiming(r, &s.Chaos)
	}
	shorten(r, s)
	s.Workload = testkit.Workload{}
	o.splits = r.IntN(3) > 0
	if o.splits && !o.calm { // these meet faults
		s.Chaos.Split = s.For / time.Duration(2+r.IntN(4))
	}
	o.kind = o.newKind(r)
	s.Kinds = []ringactor.Kind{o.kind}
	s.Setup = o.start
}

// office is the workload of TestWork.
type office struct {
	*testkit.World
	rand         *rand.Rand
	kind         ringactor.Kind
	calm, splits bool
	limited      bool // the concurrency holds for the whole cluster
	concurrency  int
	keys         int

	orders  []*order
	running int  // attempts
	over    bool // no further orders are placed
	audited bool
}

// order is one request of a client. Only its number travels through the cluster.
type order struct {
	number int
	key    string
	sort   string // run, call or spread

	takes    time.Duration // an attempt, or the receiver of the call
	timeout  time.Duration // 0: none
	cancel   time.Duration // after which the key cancels the activity; 0: never
	failures int           // attempts that fail first
	ends     string        // done, refused or deleted: unless it times out or is cancelled
	spread   int           // keys that each send on to fanOut others

	placed, seen time.Duration // seen is the time of its first turn, which may not have been committed
	answers      []string      // that clients have got
	attempts     int           // that have begun
	saved        int           // the highest attempt whose progress was acknowledged
	heard        int           // the highest attempt whose event was acknowledged
}

// fanOut is more than a turn may send without waiting for room.
const fanOut = 17

func (o *office) start(w *testkit.World) {
	o.World, o.rand = w, w.Rand("office")
	w.After(time.Second, o.placeOrders)
	if o.calm {
		w.After(time.Second, func() { o.ask("hog", "hog 0", "hog", func(string) {}) })
		w.After(time.Second, o.transfer)
		if o.splits {
			w.After(2*time.Second+o.upTo(3*time.Second), o.split)
		}
	} else if o.rand.IntN(2) == 0 {
		w.After(2*time.Second, o.operate)
	}
	w.Eventually(workSettles, 4*time.Minute, o.settled())
	w.Eventually("kinds: the replicas are the wanted ones", 7*time.Minute, testkit.Placed)
	w.Eventually("all replicas agree", time.Minute, testkit.SameIndexes)
}

func (o *office) split() {
	split := &metadata.SetKindSplits{Name: o.kind.Name, Id: o.View().Table().Kind(o.kind.Name).GetId(), MinPartitions: new(uint32(4))}
	o.anyNode().Request(metaActor, consensus.NewPropose(split), time.Second, func(any, error) {})
}

// transfer moves the leadership of a partition, as the balancer does.
func (o *office) transfer() {
	if o.over {
		return
	}
	table := o.View().Table()
	if all := slices.Collect(table.KindPartitionsOf(o.kind.Name)); len(all) > 0 {
		group := table.Kind(o.kind.Name).Group(all[o.rand.IntN(len(all))])
		o.anyNode().Request(actors.RaftName(group.Name()), &consensus.TransferLeadership{}, time.Second, func(any, error) {})
	}
	o.After(o.upTo(3*time.Second), o.transfer)
}

// operate pauses and resumes some keys. In the end it keeps resuming all of them,
// because a pause whose outcome was unknown may still arrive.
func (o *office) operate() {
	for _, key := range []string{"desk/0", "relay/0", "counter"} {
		paused := !o.over && o.rand.IntN(3) == 0
		if n := o.anyNode(); n.Up() && (o.over || o.rand.IntN(2) == 0) {
			n.Go("operate", func(ctx context.Context, n *node.Node) error {
				if kind, err := ringactor.Inspect(ctx, n, o.kind.Name); err == nil {
					_, err = kind.SetPause(ctx, key, paused)
					o.Sometimes("work: an operator pauses work", paused && err == nil)
				}
				return nil
			})
		}
	}
	if !o.audited {
		o.After(time.Second+o.upTo(2*time.Second), o.operate)
	}
}

func (o *office) upTo(d time.Duration) time.Duration {
	return time.Duration(o.rand.Int64N(int64(d))) + time.Millisecond
}

func (o *office) sometimesUpTo(d time.Duration) time.Duration {
	return time.Duration(o.rand.IntN(4)/3) * o.upTo(d)
}

func (o *office) anyNode() *testkit.Node { return o.Nodes()[o.rand.IntN(len(o.Nodes()))] }

func (o *office) placeOrders() {
	if o.over {
		return
	}
	x := &order{
		number: len(o.orders), key: fmt.Sprint("desk/", o.rand.IntN(o.keys)), placed: o.Now(), takes: o.upTo(600 * time.Millisecond),
		sort: []string{"run", "run", "run", "call", "call", "call", "spread"}[o.rand.IntN(7)], ends: "done", timeout: o.sometimesUpTo(time.Second),
	}
	switch x.sort {
	case "run":
		x.cancel, x.failures, x.ends = o.sometimesUpTo(time.Second), o.rand.IntN(5)/3, []string{"done", "done", "refused"}[o.rand.IntN(3)]
	case "call":
		x.ends = []string{"done", "done", "refused", "deleted"}[o.rand.IntN(4)]
	default:
		x.spread, x.timeout = 1+o.rand.IntN(4), 0
	}
	o.orders = append(o.orders, x)
	for range 2 { // two clients wait under the same id
		o.ask(x.key, fmt.Sprint("begin ", x.number), fmt.Sprint(x.number), func(answer string) { o.answered(x, answer) })
	}
	o.After(o.upTo(600*time.Millisecond), o.placeOrders)
}

// ask repeats a request through random nodes until it has an answer or is rejected.
func (o *office) ask(key, text, id string, then func(answer string)) {
	again := func() { o.After(o.upTo(time.Second), func() { o.ask(key, text, id, then) }) }
	n := o.anyNode()
	if !n.Up() {
		again()
		return
	}
	inside.OfNode(n).AskKey(o.kind.PID(key), &ringactor.Call{Message: wrapperspb.String(text), ID: id, Timeout: o.upTo(5 * time.Second)}, func(res any, err error) {
		answer, err := partition.Reply[*wrapperspb.StringValue](res, err)
		switch {
		case err == nil:
			then(answer.GetValue())
		case errors.Is(err, ringactor.ErrRejected):
			then(ringactor.RefusalReason(err))
		case errors.Is(err, actors.ErrAnswerType), errors.Is(err, ringactor.ErrRefused), errors.Is(err, ringactor.ErrInvalid), errors.Is(err, ringactor.ErrPanicked):
			o.Fail(workAnswer, "%q to %s: %v", text, key, err)
		default:
			again()
		}
	})
}

// patience is what an order may take in a calm world: a handover that isn't complete, and a pause of the
// client, beside the work itself. The backlog of the hog would take minutes.
const patience = 25 * time.Second

func (o *office) answered(x *order, answer string) {
	x.answers = append(x.answers, answer)
	o.Require(workAnswer, answer == x.answers[0], "the clients of %+v have different answers", *x)
	o.Count("work: " + x.sort + ", " + answer)
	o.Sometimes("work: an order ends with a timeout", answer == "timeout")
	o.Sometimes("work: an activity is cancelled", answer == "cancelled")
	o.Sometimes("work: a call is rejected because its key is deleted", answer == "deleted")
}

// settled returns a check that holds once all orders are answered, and the keys agree with the answers.
func (o *office) settled() func(testkit.View) error {
	waits, began := errors.New("it has not begun"), false
	var poll func()
	poll = func() {
		for _, x := range o.orders {
			if len(x.answers) < 2 {
				o.Require(workFair, !o.calm || o.Now()-x.placed < patience, "%+v is still open", *x)
				waits = fmt.Errorf("%+v is open", *x)
				o.After(200*time.Millisecond, poll)
				return
			}
		}
		o.audit(0, func(err error) {
			if waits = err; err != nil {
				o.After(time.Second, poll)
			}
		})
	}
	return func(testkit.View) error {
		if !began {
			began, o.over = true, true
			o.After(0, poll)
		}
		return waits
	}
}

// audit reads the desks from one on, and then the keys that get broadcasts.
func (o *office) audit(index int, done func(error)) {
	key := fmt.Sprint("desk/", index)
	if index == o.keys {
		key = "counter"
	}
	o.ask(key, "read 0", "", func(state string) {
		l, spread := readDesk(state), 0
		for _, x := range o.orders {
			spread += x.spread * fanOut
			o.Require(workAnswer, x.key != key || l.Outcomes[x.number] == x.answers[0], "%+v has ended as %q", *x, l.Outcomes[x.number])
		}
		switch {
		case index < o.keys:
			o.audit(index+1, done)
		case l.Counted < spread:
			done(fmt.Errorf("%d of %d broadcast messages have arrived", l.Counted, spread))
		default:
			o.Require(workOnce, l.Counted == spread, "%d broadcast messages have arrived, want %d", l.Counted, spread)
			o.audited = true
			done(nil)
		}
	})
}

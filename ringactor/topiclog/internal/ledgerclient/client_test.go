package ledgerclient

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/dispatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/ledgerkind"
)

// withLedger runs a test in virtual time, with a client whose requests go to a function.
func withLedger(t *testing.T, answer func(request proto.Message) any, test func(*testing.T, *Client)) {
	synctest.Test(t, func(t *testing.T) {
		system := live.NewSystem().ActorSystem
		mock, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
			switch m := ctx.Message().(type) {
			case *ringactor.Call:
				ctx.Respond(answer(m.Message))
			case *nodeview.ReadTopics:
				ctx.Respond(answer(m.Query))
			case *nodeview.WriteTopics:
				ctx.Respond(&nodeview.TopicsAnswer[metadata.State]{})
			}
		}), actors.NameRing)
		if err != nil {
			t.Fatal(err)
		}
		process, _ := system.ProcessRegistry.Get(mock)
		system.ProcessRegistry.RegisterAddressResolver(func(*actor.PID) (actor.Process, bool) { return process, true })
		topicview.Of(system).Publish(&topicview.Table{Cluster: "first", Level: featurelevel.Latest})
		defer func() { <-time.After(time.Minute) }() // the actors' workers end
		test(t, Of(system))
	})
}

// olderProducer is the account of a producer that keeps its epoch, and whose requests take some time to come.
type olderProducer struct {
	steps     uint64
	steppedAt time.Time
	// onTheWay runs once, before the next request arrives.
	onTheWay func()
	// ended has the steps at which transactions were ended.
	ended    []uint64
	requests int
}

func (p *olderProducer) step() {
	p.steps++
	p.steppedAt = time.Now()
}

func (p *olderProducer) answer(request proto.Message) any {
	if p.onTheWay != nil {
		p.onTheWay()
		p.onTheWay = nil
	}
	p.requests++
	if request.(*ledger.End).Seen.GetSteps() != p.steps {
		return &ledger.Outdated{Counts: &ledger.Counts{Steps: p.steps}, AgeMs: time.Since(p.steppedAt).Milliseconds()}
	}
	p.ended = append(p.ended, p.steps)
	p.step()
	return &ledger.Ended{Identity: commit.Identity, Counts: &ledger.Counts{Steps: p.steps}}
}

var commit = &ledger.End{Id: "p", Identity: &ledger.Identity{Producer: 1}, Commit: true}

func TestRequestEndsOnlyTheTransactionThatWasOpenWhenItCame(t *testing.T) {
	p := &olderProducer{}
	withLedger(t, p.answer, func(t *testing.T, c *Client) {
		expect := func(ctx context.Context, want error, requests int, ended ...uint64) {
			t.Helper()
			p.requests = 0
			if _, err := c.End(ctx, commit); !errors.Is(err, want) || p.requests != requests || !slices.Equal(p.ended, ended) {
				t.Fatalf("the End has got %v, want %v, and the ledger has %+v", err, want, p)
			}
		}
		p.step()
		p.onTheWay = func() { <-time.After(4 * time.Second) }
		expect(t.Context(), nil, 2, 1)

		p.step()
		p.onTheWay = func() { // the producer commits through another node, and begins again
			<-time.After(time.Second)
			p.step()
			p.step()
			<-time.After(3 * time.Second)
		}
		expect(t.Context(), partition.ErrUnavailable, 2, 1)

		// Another copy has queued in its connection since before that, so the node's hint is too new for it.
		queued := ledger.WithWait(t.Context(), func() time.Duration { return 4 * time.Second })
		expect(queued, partition.ErrUnavailable, 1, 1)

		expect(t.Context(), nil, 1, 1, 5)
	})
}

func TestRefusalAfterALostAnswerIsUnknown(t *testing.T) {
	answers := []any{&partition.Failed{Code: partition.CodeUnknownOutcome}, &ledger.Refused{Refusal: ledger.Fenced}}
	answer := func(proto.Message) (next any) {
		next, answers = answers[0], answers[1:]
		return next
	}
	withLedger(t, answer, func(t *testing.T, c *Client) {
		if _, err := c.End(t.Context(), commit); !errors.Is(err, partition.ErrUnknownOutcome) || errors.Is(err, ledger.Fenced) {
			t.Errorf("the End has got %v", err)
		}
	})
}

// A slow producer's number belongs to an earlier block than those of the records around it.
func TestFatesAcrossBlocksAreAskedOnceInEachHistory(t *testing.T) {
	const slow, fast, open = 5, 3*ledgerkind.BlockSize + 5, 3*ledgerkind.BlockSize + 6
	var asked []uint64
	answer := func(request proto.Message) any {
		blocks := &ledgerkind.Blocks{}
		for _, index := range request.(*ledgerkind.ReadBlocks).Indexes {
			asked = append(asked, index)
			block := &ledgerkind.Block{Aborted: ledgerkind.Bitmap(nil).With(slow)}
			if index > 0 {
				block = &ledgerkind.Block{Committed: ledgerkind.Bitmap(nil).With(fast), Open: ledgerkind.Bitmap(nil).With(open)}
			}
			blocks.Blocks = append(blocks.Blocks, block)
		}
		return blocks
	}
	withLedger(t, answer, func(t *testing.T, c *Client) {
		want := []ledger.Run{{Number: fast, Fate: ledger.Committed}, {Number: slow, Fate: ledger.Aborted}, {Number: fast, Fate: ledger.Committed}}
		expect := func(wantAsked ...uint64) {
			t.Helper()
			asked = nil
			var runs []ledger.Run
			for _, r := range want {
				runs = append(runs, ledger.Run{Number: r.Number})
			}
			if err := c.Resolve(t.Context(), dispatch.Name{}, runs); err != nil || !slices.Equal(runs, want) || !slices.Equal(asked, wantAsked) {
				t.Errorf("the runs are %v after asking for the blocks %d: %v", runs, asked, err)
			}
		}
		expect(0, 3)
		expect()
		c.view.Publish(&topicview.Table{Cluster: "restored", Level: featurelevel.Latest})
		expect(0, 3)
		want = append(want, ledger.Run{Number: open, Fate: ledger.Open})
		expect(3)
		expect(3)
	})
}

func TestNodeThatKnowsOfNoLedgerAsksTheMajority(t *testing.T) {
	for name, row := range map[string]struct{ majority, want error }{
		"there is none":     {partition.ErrNotFound, nil},
		"the node lags":     {nil, partition.ErrUnavailable},
		"the node is alone": {partition.ErrNoLeader, partition.ErrUnavailable},
	} {
		answer := func(proto.Message) any { return &nodeview.TopicsAnswer[metadata.State]{Err: row.majority} }
		withLedger(t, answer, func(t *testing.T, c *Client) {
			if _, err := c.Pending(t.Context()); !errors.Is(err, row.want) {
				t.Errorf("%s: got %v, want %v", name, err, row.want)
			}
		})
	}
}

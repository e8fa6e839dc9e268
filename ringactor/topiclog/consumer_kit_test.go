package topiclog_test

import (
	"context"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// pageCounter counts events in three ways. It recognizes a repeat by the page's first offset, by its last, or by each event's.
type pageCounter struct {
	byFirst, byLast, byEvent tally
}

type tally struct {
	seen  map[uint64]bool
	total uint64
}

func (t *tally) add(id uint64, count int) {
	if t.seen == nil {
		t.seen = map[uint64]bool{}
	}
	if !t.seen[id] {
		t.seen[id] = true
		t.total += uint64(count)
	}
}

func (p *pageCounter) handle(_ context.Context, _ ringactor.Node, page topiclog.Page) error {
	p.byFirst.add(page.Events[0].Offset, len(page.Events))
	p.byLast.add(page.Next.Offset, len(page.Events))
	for _, event := range page.Events {
		p.byEvent.add(event.Offset, 1)
	}
	return nil
}

func TestConsumerThatReliesOnPageBoundariesFailsInTheKit(t *testing.T) {
	await.Medium(t)
	var wrongByFirst, wrongByLast int
	s := testkit.AppScenario(func(w *testkit.World) testkit.App {
		counter := &pageCounter{}
		files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return w.Node(int(h.Node)).AppDisk() })
		return testkit.App{
			Kinds: []ringactor.Kind{topiclog.Topics("*", files), consumer.New("counter", "orders", counter.handle)},
			Prepare: func(ctx context.Context, c *testkit.Caller) error {
				return c.Node().Topics().Create(ctx, "orders", topic.Config{Partitions: 1})
			},
			Clients: 30, Patience: time.Minute,
			Client: func(ctx context.Context, c *testkit.Caller) error {
				_, _ = topiclog.NewClient(c.Node()).Append(ctx, "orders", 0, []byte("tea")) // Check asks the log what it has stored
				return nil
			},
			Check: func(ctx context.Context, c *testkit.Caller) error {
				_, end, err := topiclog.NewClient(c.Node()).Bounds(ctx, "orders", 0)
				w.Require("offsets give the exact count", counter.byEvent.total == end.Offset, "got %d, want %d", counter.byEvent.total, end.Offset)
				if counter.byFirst.total != end.Offset {
					wrongByFirst++
				}
				if counter.byLast.total != end.Offset {
					wrongByLast++
				}
				return err
			},
		}
	})
	if err := testkit.Find(s, 10); err != nil {
		t.Fatal(err)
	}
	t.Logf("the count is wrong in %d seeds by the first offset, and in %d by the last", wrongByFirst, wrongByLast)
	if min(wrongByFirst, wrongByLast) < 8 {
		t.Error("want at least 8 of 10")
	}
}

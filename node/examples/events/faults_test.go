package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestEventsUnderFaults checks that each order is read exactly once, although its producer sends it at least twice.
// Meanwhile nodes lose power, pause and are cut off, and one of them loses all its logs.
func TestEventsUnderFaults(t *testing.T) {
	s := testkit.AppScenario(func(w *testkit.World) testkit.App {
		files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return w.Node(int(h.Node)).AppDisk() })
		orders, sent := request{topic: "orders"}, []string{}
		return testkit.App{
			Kinds: []ringactor.Kind{topiclog.Topics("*", files)},
			Prepare: func(ctx context.Context, c *testkit.Caller) error {
				w.After(15*time.Second, func() {
					w.Node(2).WipeAppDisk()
					w.Node(2).Restart()
				})
				_, err := newServer(c.Node()).open(ctx, orders)
				return err
			},
			Client: func(ctx context.Context, c *testkit.Caller) error {
				r := request{topic: orders.topic, writer: uint64(c.Number), lines: fmt.Appendf(nil, "order %d\n", c.Number)}
				for answers := 0; answers < 2; { // as if the first answer were lost
					if _, err := newServer(c.Node()).append(ctx, r); err == nil {
						answers++
					}
					if err := testkit.Sleep(ctx, time.Second); err != nil {
						return err
					}
				}
				sent = append(sent, string(r.lines))
				return nil
			},
			Check: func(ctx context.Context, c *testkit.Caller) error {
				all, err := newServer(c.Node()).read(ctx, orders)
				slices.Sort(sent)
				if got := slices.Sorted(strings.Lines(string(all.lines))); err == nil && !slices.Equal(got, sent) {
					return fmt.Errorf("the log has %q, want %q", got, sent)
				}
				return err
			},
		}
	})
	testkit.Run(t, s)
}

func TestEventsStayTextInATerminal(t *testing.T) {
	got := printable("tea\tgrün\n\x1b[2J\n\r\n\xff\n\u009b\u202e\n")
	if want := "tea\tgrün\n" + `"\x1b[2J"` + "\n" + `"\r"` + "\n" + `"\xff"` + "\n" + `"\u009b\u202e"` + "\n"; got != want {
		t.Errorf("a terminal gets %q, want %q", got, want)
	}
}

func TestConsumeNamesThePartitionsThatItLeavesOut(t *testing.T) {
	testkit.Run(t, testkit.Scenario{
		For:       time.Millisecond,
		Configure: func(_ int, cfg *node.Config) { cfg.Logs.Topics = "*" },
		Setup: func(w *testkit.World) {
			w.RunFor(15 * time.Second)
			var got answer
			result := errors.New("it is still running")
			w.Node(1).Go("consume", func(ctx context.Context, n *node.Node) error {
				err := n.Topics().Ensure(ctx, "orders", topic.Config{Partitions: 5})
				if err == nil {
					got, err = newServer(n).read(ctx, request{topic: "orders"})
				}
				result = err
				return nil
			})
			w.Await("the topic is read", time.Minute, func(testkit.View) error { return result })
			for read, want := range []string{"out 1 to 4:", "out 0 and 2 to 4:", "out 0 to 1 and 3 to 4:", "out 0 to 2 and 4:", "out 0 to 3:"} {
				if text := leftOut(uint32(read), got.partitions); !strings.Contains(text, want) {
					t.Errorf("got %q, want %q in it", text, want)
				}
			}
		},
	})
}

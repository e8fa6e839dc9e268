package worlds_test

import (
	"context"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestLateAnswersCount makes the links so long that each answer of the metadata arrives after its client has asked again.
func TestLateAnswersCount(t *testing.T) {
	const roundTrip = 1400 * time.Millisecond
	type request func(context.Context) error
	for name, prepare := range map[string]func(context.Context, *node.Node) (request, error){
		"topics": func(_ context.Context, n *node.Node) (request, error) {
			return func(ctx context.Context) error {
				_, _, err := n.Topics().List(ctx, topic.Page{})
				return err
			}, nil
		},
		"keys": func(_ context.Context, n *node.Node) (request, error) {
			return func(ctx context.Context) error {
				_, err := n.Coordination().Put(ctx, "key", []byte("value"))
				return err
			}, nil
		},
		"keep-alives": func(ctx context.Context, n *node.Node) (request, error) {
			lease, err := n.Coordination().Lease(ctx, 20*time.Second, "holder")
			return func(ctx context.Context) error {
				if err := testkit.Sleep(ctx, 25*time.Second); err != nil {
					return err
				}
				return context.Cause(lease.Context())
			}, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := testkit.Scenario{Nodes: 3, For: time.Millisecond, Configure: func(_ int, cfg *node.Config) {
				cfg.Raft.ElectionTimeoutMin, cfg.Raft.Heartbeat = 5*time.Second, 500*time.Millisecond
				cfg.Gossip.ProtocolPeriod, cfg.Gossip.SuspectTimeout = 5*time.Second, 30*time.Second
			}}
			s.Setup = func(w *testkit.World) {
				w.RunFor(10 * time.Second)
				leader, _ := w.Leader()
				done := false
				w.Node(leader.ID()%3+1).Go("caller", func(ctx context.Context, n *node.Node) error {
					ask, err := prepare(ctx, n)
					if err == nil { // this opens a client session
						_, err = n.Coordination().Put(ctx, "key", nil)
					}
					if err == nil {
						w.Net().SetModel(testkit.NetModel{Latency: testkit.Dist{Min: roundTrip / 2}})
						err = ask(ctx)
					}
					w.Require("a late answer counts", err == nil, "%v", err)
					done = true
					return nil
				})
				w.Require("a late answer counts", w.RunUntil(func() bool { return done }, time.Minute), "the call doesn't end")
			}
			if err := testkit.Find(s, 1); err != nil {
				t.Fatal(err)
			}
		})
	}
}

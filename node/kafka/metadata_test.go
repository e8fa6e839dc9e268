//go:build long

package kafka_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// laggingStore takes a second for each write while its node is the lagging one.
type laggingStore struct {
	logstore.Store
	node    uint64
	lagging *atomic.Uint64
}

func (s laggingStore) Submit(batch []logstore.GroupWrite, seq uint64) {
	if s.lagging.Load() == s.node {
		_ = live.Sleep(context.Background(), nil, time.Second) // it fails only if the context ends
	}
	s.Store.Submit(batch, seq)
}

// metadataGroup returns the Raft group of the metadata, as the first node sees it.
func (c *cluster) metadataGroup() *client.RaftGroup {
	admin, err := client.New(client.Config{Addresses: []string{c.nodes[0].AdminAddress()}})
	must(c.t, err)
	status, err := admin.Group(actors.GroupMeta).Status(c.ctx)
	must(c.t, err)
	return status
}

func TestClientSeesItsChangesThroughANodeThatLags(t *testing.T) {
	var lagging atomic.Uint64
	c := startNodes(t, 3, nil, node.WithStorage(func(cfg node.Config, env actors.Env) (node.Storage, error) {
		store := logstore.NewMemory(logstore.Identity{NodeID: cfg.ID, DirectoryID: env.NewID(), Generation: 1})
		return node.Storage{Store: laggingStore{store, cfg.ID, &lagging}, Files: snapshots.NewMemory()}, nil
	}))
	leader := int(c.metadataGroup().Leader) - 1
	slow := (leader + 1) % len(c.nodes)
	writer, reader := c.dial(leader), c.dial(slow)
	reader.metadata("ready", false)
	lagging.Store(c.configs[slow].ID)
	defer lagging.Store(0)
	listsOrders := func() bool {
		all := reader.ask(&kmsg.MetadataRequest{Version: 8}).(*kmsg.MetadataResponse).Topics
		return slices.ContainsFunc(all, func(t kmsg.MetadataResponseTopic) bool { return *t.Topic == "orders" })
	}

	wantCode(t, "creating", writer.createTopic("orders", 1), nil)
	wantCode(t, "the new topic", reader.metadata("orders", false).ErrorCode, nil)
	must(t, c.nodes[leader].Topics().AddPartitions(c.ctx, "orders", 2))
	if got := len(reader.metadata("orders", false).Partitions); got != 2 {
		t.Errorf("the grown topic has %d partitions", got)
	}
	wantCode(t, "altering", writer.alter("orders", "retention.ms=3600000"), nil)
	reader.wantOwn("orders", "retention.ms=3600000")
	wantCode(t, "deleting", writer.deleteTopic("orders"), nil)
	if listsOrders() {
		t.Error("the deleted topic is still listed")
	}
}

// The answers of one second share their lists of partitions, which must not hide a change.
func TestEachAnswerHasTheLatestPartitions(t *testing.T) {
	c := startCluster(t, nil)
	c.create("growing", 1)
	for total := 2; total <= 30; total++ {
		must(t, c.nodes[total%3].Topics().AddPartitions(c.ctx, "growing", total))
		for i := range c.nodes {
			w := c.dial(i)
			if got := len(w.metadata("growing", false).Partitions); got != total {
				t.Fatalf("node %d lists %d partitions, want %d", i+1, got, total)
			}
			w.Close()
		}
	}
}

func TestNewClientsWriteWithoutTheMetadatasMajority(t *testing.T) {
	c := startNodes(t, 5, func(cfg *node.Config) {
		cfg.Raft.TargetVoters = 3
		cfg.Peers = cfg.Peers[:3]
	})
	left := []uint64{3, 4, 5} // only the first of them votes
	c.create("orders", 1)
	must(t, c.nodes[0].Topics().Reassign(c.ctx, "orders", 0, left))
	c.until("the log is on the nodes that will be left", func() bool {
		p := c.described("orders").Partitions[0]
		return p.Move == nil && p.State == topic.Online && slices.Equal(slices.Sorted(slices.Values(p.InSync)), left)
	})
	for _, id := range left {
		wantCode(t, "before", c.dial(int(id-1)).produce("orders", 0, kafka.Batch(nil, "a")).ErrorCode, nil)
		wantCode(t, "before", c.dial(int(id-1)).metadata("orders", false).ErrorCode, nil)
	}

	c.kill(0)
	c.kill(1)
	for _, id := range left {
		producer := c.client(kgo.SeedBrokers(c.address(int(id - 1))))
		must(t, producer.ProduceSync(c.ctx, &kgo.Record{Topic: "orders", Value: []byte("tea")}).FirstErr())
		wantCode(t, "an unknown topic", c.dial(int(id-1)).metadata("unknown", false).ErrorCode, kerr.LeaderNotAvailable)
	}
}

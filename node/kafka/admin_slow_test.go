//go:build long

package kafka_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// slowStore takes a quarter of a second for each write while isSlow is set.
type slowStore struct {
	logstore.Store
	isSlow atomic.Bool
}

func (s *slowStore) Submit(batch []logstore.GroupWrite, seq uint64) {
	if s.isSlow.Load() {
		_ = live.Sleep(context.Background(), nil, 250*time.Millisecond) // it fails only if the context ends
	}
	s.Store.Submit(batch, seq)
}

// MirrorMaker names all its topics in one request. One after the other, these changes would outlast it.
func TestOneRequestChangesManyTopicsOnASlowDisk(t *testing.T) {
	t.Parallel()
	disk := &slowStore{}
	c := startNodes(t, 1, nil, node.WithStorage(func(cfg node.Config, env actors.Env) (node.Storage, error) {
		disk.Store = logstore.NewMemory(logstore.Identity{NodeID: cfg.ID, DirectoryID: env.NewID(), Generation: 1})
		return node.Storage{Store: disk, Files: snapshots.NewMemory()}, nil
	}))
	retention := func(i int) string { return fmt.Sprint("retention.ms=", 3_600_000+i) }
	request := &kmsg.IncrementalAlterConfigsRequest{Version: 1}
	for i := range 128 {
		name := fmt.Sprint("mirrored", i)
		must(t, c.nodes[0].Topics().Create(c.ctx, name, topic.Config{Partitions: 1, ReplicationFactor: 1}))
		request.Resources = append(request.Resources, alterRequest(name, retention(i)).Resources...)
	}

	w := c.dial(0)
	disk.isSlow.Store(true)
	answers := w.ask(request).(*kmsg.IncrementalAlterConfigsResponse).Resources
	disk.isSlow.Store(false)
	if len(answers) != len(request.Resources) {
		t.Fatalf("got %d answers for %d topics", len(answers), len(request.Resources))
	}
	for i, answer := range answers {
		wantCode(t, answer.ResourceName, answer.ErrorCode, nil)
		w.wantOwn(answer.ResourceName, retention(i))
	}
}

package segments

import (
	"context"
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Simulated is [OnDisk] with a store for each start of each node, as a real process has.
//
// A test may pass one storage to all nodes of all its seeds. A store's caches decide what it reads from the disk, so a
// store that outlived a seed would change the next, and a seed that has failed wouldn't replay by itself.
func Simulated(disk func(topic.Host) storage.Disk) storage.Storage {
	return &simulated{disk: disk, lives: map[uint64]life{}}
}

type simulated struct {
	disk func(topic.Host) storage.Disk

	// mu guards lives, which has the latest of each node.
	mu    sync.Mutex
	lives map[uint64]life
}

type life struct {
	system *actor.ActorSystem
	store  *store
}

// storeOf recognizes a new start by its actor system. A node passes that when it lists its logs, before it opens any.
func (s *simulated) storeOf(ctx context.Context, node uint64) *store {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, system := s.lives[node], room.SystemIn(ctx)
	if l.store == nil || system != nil && system != l.system {
		l = life{system, OnDisk(s.disk).(*store)}
		s.lives[node] = l
	}
	return l.store
}

// List implements [storage.Storage].
func (s *simulated) List(ctx context.Context, host topic.Host) ([]topic.Key, error) {
	return s.storeOf(ctx, host.Node).List(ctx, host)
}

// Open implements [storage.Storage].
func (s *simulated) Open(ctx context.Context, host topic.Host, key topic.Key, newID topic.ID) (storage.Log, error) {
	return s.storeOf(ctx, host.Node).Open(ctx, host, key, newID)
}

// Drop implements [storage.Storage].
func (s *simulated) Drop(ctx context.Context, host topic.Host, key topic.Key) error {
	return s.storeOf(ctx, host.Node).Drop(ctx, host, key)
}

// OpenFolder implements [logcopy.Store].
func (s *simulated) OpenFolder(ctx context.Context, node uint64, dataDir string) (logcopy.Folder, error) {
	return s.storeOf(ctx, node).OpenFolder(ctx, node, dataDir)
}

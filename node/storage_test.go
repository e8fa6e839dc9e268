package node_test

import (
	"errors"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// brokenAfterStart is a store in memory whose first write fails permanently.
func brokenAfterStart(reason error) func(node.Config, actors.Env) (node.Storage, error) {
	return func(cfg node.Config, env actors.Env) (node.Storage, error) {
		memory := logstore.NewMemory(logstore.Identity{NodeID: cfg.ID, DirectoryID: env.NewID(), Generation: 1})
		return node.Storage{Store: &brokenStore{Store: memory, reason: reason}, Files: snapshots.NewMemory()}, nil
	}
}

type brokenStore struct {
	logstore.Store
	reason error
	notify atomic.Pointer[func(logstore.Completion)]
}

func (s *brokenStore) Attach(notify func(logstore.Completion)) { s.notify.Store(&notify) }

func (s *brokenStore) Submit(_ []logstore.GroupWrite, seq uint64) {
	(*s.notify.Load())(logstore.Completion{Seq: seq, Err: s.reason})
}

// brokenAtClose is a store in memory that can't be closed.
func brokenAtClose(reason error) func(node.Config, actors.Env) (node.Storage, error) {
	return func(cfg node.Config, env actors.Env) (node.Storage, error) {
		memory := logstore.NewMemory(logstore.Identity{NodeID: cfg.ID, DirectoryID: env.NewID(), Generation: 1})
		return node.Storage{Store: unclosableStore{memory, reason}, Files: snapshots.NewMemory()}, nil
	}
}

type unclosableStore struct {
	logstore.Store
	reason error
}

func (s unclosableStore) Close() error { return errors.Join(s.Store.Close(), s.reason) }

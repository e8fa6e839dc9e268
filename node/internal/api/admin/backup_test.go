package admin_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
)

// snapshotted answers as the only replica of a group whose first snapshot has all writes.
func snapshotted(m any) any {
	switch m.(type) {
	case *consensus.ReadIndex:
		return &consensus.ReadIndexed{Index: 1}
	case *consensus.GetStatus:
		self := &consensus.Peer{NodeId: 1, Replica: 10}
		return &consensus.Status{Leader: self, Voters: []*consensus.Peer{self}, Applied: 1, SnapshotIndex: 1}
	}
	return nil
}

// backupWorld has a second group, app, whose snapshot has a size and no file.
func backupWorld(t *testing.T, size uint64) *world {
	t.Helper()
	w := newWorld(t, func(c *admin.Config) { c.RequestTimeout = time.Second })
	w.on(snapshotted)
	store, ok := w.cfg.Store.Reader.(logstore.Store)
	if !ok {
		t.Fatal("no store")
	}
	first := members.InitialWrite("app", []raftactor.Peer{{NodeID: 1, Replica: 10, Address: "node1:9093"}})
	first.Snapshot.Size = size
	done := make(chan logstore.Completion, 1)
	store.Attach(func(d logstore.Completion) { done <- d })
	store.Submit([]logstore.GroupWrite{first}, 1)
	if d := await.Value(t, done); d.Err != nil || len(d.Refused) > 0 {
		t.Fatalf("%+v", d)
	}
	return w
}

func TestBackupContainsAcknowledgedWrites(t *testing.T) {
	t.Parallel()
	w := backupWorld(t, 0)
	w.on(func(m any) any {
		switch answer := snapshotted(m).(type) {
		case *consensus.ReadIndexed:
			return &consensus.ReadIndexed{Index: 100}
		case *consensus.Status:
			answer.SnapshotIndex = 100 // the store has an older one
			return answer
		}
		return nil
	})
	if err := w.client(t).Backup(t.Context(), io.Discard); !errors.Is(err, client.CodeUnavailable) || !strings.Contains(err.Error(), "100 is acknowledged") {
		t.Fatalf("a backup that lacks what was acknowledged: %v", err)
	}
}

// A snapshot file turns out to be missing after the first bytes of the backup were sent.
func TestFailedBackupIsTruncated(t *testing.T) {
	t.Parallel()
	for code, options := range map[client.Code]client.BackupOptions{
		client.CodeUnreachable: {},
		client.CodeUnavailable: {Preparing: func(int, int) {}},
	} {
		t.Run(string(code), func(t *testing.T) {
			t.Parallel()
			w := backupWorld(t, 10)
			w.spawn(t, actors.RaftName("app"))
			var b bytes.Buffer
			err := w.client(t).BackupWith(t.Context(), &b, options)
			if !errors.Is(err, code) || options.Preparing != nil && !strings.Contains(err.Error(), "group app") {
				t.Fatalf("got %v", err)
			}
			if _, err := recovery.Inspect(&b); !errors.Is(err, recovery.ErrDamaged) {
				t.Fatalf("got %v", err)
			}
		})
	}
}

func TestBackupContainsAllGroupsOrFails(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	w := backupWorld(t, 0)
	var b bytes.Buffer
	if err := w.client(t).Backup(t.Context(), &b); !errors.Is(err, client.CodeUnavailable) || !strings.Contains(err.Error(), "group app") || b.Len() > 0 {
		t.Fatalf("a group doesn't run, and the backup ended with %v after %d bytes", err, b.Len())
	}
	progress := ""
	options := client.BackupOptions{Partial: true, Preparing: func(ready, groups int) { progress = fmt.Sprint(ready, " of ", groups) }}
	if err := w.client(t).BackupWith(t.Context(), &b, options); err != nil || progress != "1 of 2" {
		t.Fatalf("%v, progress %q", err, progress)
	}
	if s, err := recovery.Inspect(&b); err != nil || len(s.Groups) != 1 || fmt.Sprint(s.Missing) != "[app]" {
		t.Fatalf("%+v, %v", s, err)
	}
	w.spawn(t, actors.RaftName("app"))
	if err := w.client(t).Backup(t.Context(), &b); err != nil {
		t.Fatal(err)
	}
	if s, err := recovery.Inspect(&b); err != nil || s.ClusterID != "c1" || s.NodeID != 1 || len(s.Groups) != 2 || len(s.Missing) > 0 {
		t.Fatalf("%+v, %v", s, err)
	}
}

package segments

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// busyProcess is a process whose callers overlap. A call of the journal's file asks onJournal first, and has no effect if that fails.
type busyProcess struct {
	process
	onJournal func(op string) error
	// areSegmentsBroken fails the syncs of all other files.
	areSegmentsBroken atomic.Bool
}

func (p *busyProcess) AwaitJournal(_ context.Context, holds func() bool) error {
	for !holds() {
		<-time.After(time.Millisecond)
	}
	return nil
}

func (p *busyProcess) Write(ctx context.Context, name string, offset int64, data []byte) error {
	if name == journalName {
		if err := p.onJournal("write"); err != nil {
			return err
		}
	}
	return p.testDisk.Write(ctx, name, offset, data)
}

func (p *busyProcess) Sync(ctx context.Context, name string) error {
	if name == journalName {
		if err := p.onJournal("sync"); err != nil {
			return err
		}
	} else if p.areSegmentsBroken.Load() {
		return errDisk
	}
	return p.testDisk.Sync(ctx, name)
}

// One log writes a commit for all, so the others must learn of its failure, and sync their own segments.
func TestFailedCommitFailsForAllItsLogs(t *testing.T) {
	for _, op := range []string{"write", "sync"} {
		for _, areSegmentsBroken := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, broken segments: %t", op, areSegmentsBroken), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { failSharedCommit(t, op, areSegmentsBroken) })
			})
		}
	}
}

func failSharedCommit(t *testing.T, failingOp string, areSegmentsBroken bool) {
	const count = 5
	d, owner := newTestDisk(lost, 0), &tally{}
	p := &busyProcess{process: process{testDisk: d}, onJournal: func(string) error { return nil }}
	s := OnDisk(func(topic.Host) storage.Disk { return p }).(*store)
	s.later = func(time.Duration, func()) {}
	logs := openShared(t, s, topic.Host{}, count, 1, owner)
	for _, l := range logs {
		fill(t, l, 2, 1, 20)
	}

	// The first log's commit waits until all others have added their records to the next one.
	var attempts atomic.Int64
	haveLinedUp := make(chan struct{})
	p.onJournal = func(op string) error {
		if op != failingOp {
			return nil
		}
		if attempts.Add(1) > 1 {
			return errDisk
		}
		<-haveLinedUp
		return nil
	}
	p.areSegmentsBroken.Store(areSegmentsBroken)
	var callers sync.WaitGroup
	var results [count]error
	for i, l := range logs {
		must(t, l.Append(t.Context(), []storage.Batch{batchAt(2, 20)}))
		callers.Go(func() { results[i] = l.Sync(t.Context()) })
		synctest.Wait()
	}
	close(haveLinedUp)
	callers.Wait()
	if attempts.Load() != 2 || owner.refusals.Load() != count-1 {
		t.Errorf("%d commits were tried and %d logs were refused, want 2 and %d", attempts.Load(), owner.refusals.Load(), count-1)
	}

	d.crash()
	for i, l := range openShared(t, d.boot(), topic.Host{}, count, 11, nil) {
		wantErr, want := error(nil), "0-3"
		if i > 0 && areSegmentsBroken {
			wantErr, want = errDisk, "0-2"
		}
		if got := intactRanges(t, l); !errors.Is(results[i], wantErr) || got != want || l.ID() != logs[i].ID() {
			t.Errorf("log %d: the sync returned %v, and id %d has %s; want %v, and id %d with %s", i, results[i], l.ID(), got, wantErr, logs[i].ID(), want)
		}
	}
}

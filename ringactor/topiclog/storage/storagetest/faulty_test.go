package storagetest_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage/storagetest"
)

// faults has a part of the message with which each must be found.
var faults = map[string]string{
	"nodes share their logs":            "list of node 2",
	"the topic's id is ignored":         "a new log has",
	"empty logs aren't listed":          "list of node",
	"every Open takes the new id":       "the log has id",
	"Drop wants a log":                  "Drop()",
	"Drop keeps the id":                 "a new log has",
	"Drop removes the id last":          "crashes within a call",
	"epochs have 32 bits":               "limits",
	"the writer is lost":                "the log has id",
	"empty batches are left out":        "the log has id",
	"Append changes the batches":        "changed by Append",
	"Sync does nothing":                 "are synced",
	"Open doesn't sync":                 "are synced",
	"a crash changes the id":            "are synced",
	"Read skips empty batches":          "Read(",
	"Read has no limit":                 "bytes in",
	"Read reuses its buffer":            "earlier Read",
	"Read has no checksum":              "damaged batch",
	"damage is another error":           "want ErrDamaged",
	"Open cuts damage off silently":     "damage, seed",
	"EpochEnd wants the exact epoch":    "EpochEnd(",
	"TruncateEnd compares only offsets": "the log has id",
	"TruncateStart forgets the epoch":   "the log has id",
	"Reset takes two steps":             "crashes within a call",
	"Expired trusts the clock":          "want at most",
	"Expired keeps too few bytes":       "want at most",
	"Expired never rises":               "after that time",
}

func TestFaultyStoragesAreFound(t *testing.T) {
	check := func(fault string) error {
		s := &faulty{fault: fault, calls: -1}
		return storagetest.Check(t.Context(), storagetest.Target{Storage: s, Crash: s.crash, Interrupt: s.interrupt, Damage: s.damage})
	}
	if err := check(""); err != nil {
		t.Fatal(err)
	}
	for fault, want := range faults {
		if err := check(fault); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: want an error with %q, got %v", fault, want, err)
		}
	}
}

// faulty is the example's storage on a disk that can crash, with one fault.
type faulty struct {
	memory
	fault string
	calls int      // until the disk fails, unless negative
	disk  sync.Map // the *faultyLog of each *memoryLog
}

type faultyLog struct {
	*memoryLog
	*faulty
	synced  topic.Position
	damaged []byte
	buffer  []storage.Batch
}

func (s *faulty) interrupt(calls int) { s.calls = calls }

// onDisk makes a change, as one call to the disk.
func (s *faulty) onDisk(change func() error) error {
	if s.calls == 0 {
		return errors.New("the disk is gone")
	}
	if s.calls > 0 {
		s.calls--
	}
	return change()
}

func (s *faulty) crash() storage.Storage {
	s.calls = -1
	for _, l := range s.disk.Range {
		l := l.(*faultyLog)
		kept := l.upTo(l.synced)
		if kept < len(l.batches) && s.fault == "a crash changes the id" {
			l.id++
		}
		if s.fault != "Open doesn't sync" || len(l.batches)%2 == 0 { // otherwise only the process ends
			l.batches = l.batches[:kept]
		} else if kept < len(l.batches) {
			l.batches = l.batches[:len(l.batches)-1]
		}
	}
	return s
}

func (s *faulty) damage(host topic.Host, key topic.Key, event []byte) error {
	log, _ := s.logs.Load(place{host.Node, key})
	l, _ := s.disk.Load(log)
	l.(*faultyLog).damaged = event
	return nil
}

func (s *faulty) List(ctx context.Context, host topic.Host) ([]topic.Key, error) {
	if s.fault == "nodes share their logs" {
		host.Node = 1
	}
	keys, err := s.memory.List(ctx, host)
	return slices.DeleteFunc(keys, func(key topic.Key) bool {
		l, _ := s.logs.Load(place{host.Node, key})
		return s.fault == "empty logs aren't listed" && len(l.(*memoryLog).batches) == 0
	}), err
}

func (s *faulty) Open(ctx context.Context, host topic.Host, key topic.Key, newID topic.ID) (storage.Log, error) {
	if s.fault == "the topic's id is ignored" {
		key.TopicID = ""
	}
	var l *faultyLog
	err := s.onDisk(func() error {
		log, err := s.memory.Open(ctx, host, key, newID)
		found, _ := s.disk.LoadOrStore(log, &faultyLog{memoryLog: log.(*memoryLog), faulty: s})
		l = found.(*faultyLog)
		return err
	})
	if err != nil {
		return nil, err
	}
	if s.fault == "every Open takes the new id" {
		l.id = newID
	}
	if i := slices.IndexFunc(l.batches, l.isDamaged); i >= 0 && s.fault == "Open cuts damage off silently" {
		l.batches = l.batches[:i]
	}
	if s.fault != "Open doesn't sync" {
		_, l.synced = l.Bounds()
	}
	return l, nil
}

func (s *faulty) Drop(ctx context.Context, host topic.Host, key topic.Key) error {
	log, found := s.logs.Load(place{host.Node, key})
	if !found && s.fault == "Drop wants a log" {
		return errors.New("no such file")
	}
	if found && strings.HasPrefix(s.fault, "Drop ") {
		if err := s.onDisk(func() error { return log.(*memoryLog).Reset(ctx, topic.Position{}) }); err != nil || s.fault == "Drop keeps the id" {
			return err
		}
	}
	return s.onDisk(func() error {
		s.disk.Delete(log)
		return s.memory.Drop(ctx, host, key)
	})
}

func (l *faultyLog) isDamaged(b storage.Batch) bool {
	return l.damaged != nil && len(b.Events) > 0 && bytes.Equal(b.Events[0], l.damaged)
}

func (l *faultyLog) Append(ctx context.Context, batches []storage.Batch) error {
	if l.fault != "Append changes the batches" {
		batches = slices.Clone(batches)
	}
	for i := range batches {
		switch l.fault {
		case "epochs have 32 bits":
			if batches[i].Epoch > 1<<63 {
				batches[i].Epoch = uint64(uint32(batches[i].Epoch))
			}
		case "the writer is lost", "Append changes the batches":
			batches[i].Writer = 0
		}
	}
	if l.fault == "empty batches are left out" {
		batches = slices.DeleteFunc(batches, func(b storage.Batch) bool { return len(b.Events) == 0 })
	}
	return l.onDisk(func() error { return l.memoryLog.Append(ctx, batches) })
}

func (l *faultyLog) Sync(context.Context) error {
	return l.onDisk(func() error {
		if l.fault != "Sync does nothing" {
			_, l.synced = l.Bounds()
		}
		return nil
	})
}

func (l *faultyLog) Read(ctx context.Context, offset uint64, maxBytes int) ([]storage.Batch, error) {
	if l.fault == "Read has no limit" {
		maxBytes = 1 << 30
	}
	batches, _ := l.memoryLog.Read(ctx, offset, maxBytes)
	if i := slices.IndexFunc(batches, l.isDamaged); i >= 0 {
		switch {
		case l.fault == "Read has no checksum":
			batches[i].Events = [][]byte{bytes.ToUpper(l.damaged)}
		case batches[i].Offset > offset:
			batches = batches[:i]
		case l.fault == "damage is another error":
			return nil, errors.New("wrong checksum")
		default:
			return nil, storage.ErrDamaged
		}
	}
	switch l.fault {
	case "Read skips empty batches":
		if len(batches) > 1 && len(batches[0].Events) == 0 && maxBytes < 1<<20 {
			batches = batches[1:]
		}
	case "Read reuses its buffer":
		l.buffer = append(l.buffer[:0], batches...)
		batches = l.buffer
	}
	return batches, nil
}

func (l *faultyLog) EpochEnd(ctx context.Context, epoch uint64) (topic.Position, error) {
	end, err := l.memoryLog.EpochEnd(ctx, epoch)
	if end.Epoch != epoch && l.fault == "EpochEnd wants the exact epoch" {
		return l.start, nil
	}
	return end, err
}

func (l *faultyLog) TruncateEnd(ctx context.Context, end topic.Position) error {
	if l.fault == "TruncateEnd compares only offsets" {
		l.batches = slices.DeleteFunc(l.batches, func(b storage.Batch) bool { return b.End().Offset > end.Offset })
		return nil
	}
	return l.onDisk(func() error {
		err := l.memoryLog.TruncateEnd(ctx, end)
		if _, end := l.Bounds(); storage.Compare(end, l.synced) < 0 {
			l.synced = end
		}
		return err
	})
}

func (l *faultyLog) TruncateStart(ctx context.Context, start topic.Position) error {
	return l.onDisk(func() error {
		err := l.memoryLog.TruncateStart(ctx, start)
		if l.fault == "TruncateStart forgets the epoch" {
			l.start.Epoch = 0
		}
		return err
	})
}

func (l *faultyLog) Reset(ctx context.Context, start topic.Position) error {
	if l.fault == "Reset takes two steps" {
		if err := l.onDisk(func() error { return l.memoryLog.Reset(ctx, l.start) }); err != nil {
			return err
		}
	}
	return l.onDisk(func() error {
		l.synced = start
		return l.memoryLog.Reset(ctx, start)
	})
}

func (l *faultyLog) Expired(_ context.Context, before time.Time, keepBytes int64) (offset uint64, next time.Time, _ error) {
	offset = l.start.Offset
	for i, b := range l.batches {
		var newer int64
		for _, later := range l.batches[i+1:] {
			for _, event := range later.Events {
				newer += int64(len(event))
			}
		}
		if l.fault == "Expired keeps too few bytes" {
			newer *= 4
		}
		old := time.UnixMilli(b.Time).Before(before) && l.fault != "Expired never rises"
		switch {
		case len(b.Events) == 0:
		case (old || keepBytes > 0 && newer >= keepBytes) && (next.IsZero() || l.fault == "Expired trusts the clock"):
			offset, next = b.End().Offset, time.Time{}
		case next.IsZero():
			if next = time.UnixMilli(b.Time); next.Before(before) {
				next = before
			}
		}
	}
	return offset, next, nil
}

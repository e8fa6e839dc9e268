// Package storagetest checks that an implementation of [storage.Storage] keeps its contract. Call [Check] from a test:
//
//	func TestStorage(t *testing.T) {
//		if err := storagetest.Check(t.Context(), storagetest.Target{Storage: myStorage(), Dir: t.TempDir()}); err != nil {
//			t.Fatal(err)
//		}
//	}
//
// That covers all that a running process can see. Only you can make your disk lose power or flip a bit, so the
// checks for crashes and damage need the optional functions of [Target].
package storagetest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Target is an empty storage under test. Only Storage is required.
type Target struct {
	Storage storage.Storage
	// Dir is where Check creates the data directories of its nodes 1 and 2. If it is empty, they have none.
	Dir string
	// Seed chooses the random histories. The same seed gives the same calls.
	Seed uint64

	// Crash ends the process or cuts the power, and returns the storage as the next process gets it.
	// No log is closed before, and none that was open is used afterwards.
	Crash func() storage.Storage
	// Interrupt lets a number of further calls to the disk succeed, and makes all others fail until the next
	// Crash. Check uses it to crash at each step within a method. It needs Crash.
	Interrupt func(calls int)
	// Damage changes a stored byte of an event, which is synced and occurs only once. The log may be open.
	Damage func(host topic.Host, key topic.Key, event []byte) error
}

// Check runs fixed cases and random histories against a storage, and compares it with a model. If its logs are
// [storage.Expirer]s, that is checked too. It returns the first violation, with the steps that have led to it.
func Check(ctx context.Context, target Target) error {
	if target.Storage == nil || target.Interrupt != nil && target.Crash == nil {
		return errors.New("storagetest: the target needs a Storage, and Crash if it has Interrupt")
	}
	s := &suite{Target: target}
	for i := range s.hosts {
		s.hosts[i].Node = uint64(i + 1)
		if s.Dir != "" {
			s.hosts[i].DataDir = filepath.Join(s.Dir, fmt.Sprint("node", i+1))
			if err := os.MkdirAll(s.hosts[i].DataDir, 0o700); err != nil {
				return err
			}
		}
	}
	for _, part := range []struct {
		name    string
		applies bool
		check   func(context.Context) error
	}{
		{"partitions and nodes", true, s.checkKeys},
		{"limits", true, s.checkLimits},
		{"histories", true, s.checkHistories},
		{"concurrent partitions", true, s.checkConcurrency},
		{"damage", s.Damage != nil, s.checkDamage},
		{"crashes within a call", s.Interrupt != nil, s.checkInterruptions},
		{"nothing left", true, func(ctx context.Context) error { return s.expectListed(ctx, s.hosts[0]) }},
	} {
		if !part.applies {
			continue
		}
		if err := part.check(ctx); err != nil {
			return fmt.Errorf("storagetest: %s, seed %d: %w", part.name, s.Seed, err)
		}
	}
	return nil
}

// suite is one call of Check. Each of its parts drops the logs that it has created.
type suite struct {
	Target
	hosts [2]topic.Host
}

func keyOf(name string, id int, partition uint32) topic.Key {
	return topic.Key{Topic: name, TopicID: fmt.Sprintf("%032x", id), Partition: partition}
}

func (s *suite) newReplica(host topic.Host, key topic.Key, history uint64) *replica {
	return &replica{suite: s, host: host, key: key, rand: rand.New(rand.NewPCG(s.Seed, history)), clock: 1_800_000_000_000}
}

func (s *suite) expectListed(ctx context.Context, host topic.Host, want ...topic.Key) error {
	got, err := s.Storage.List(ctx, host)
	if err != nil {
		return fmt.Errorf("listing the logs: %w", err)
	}
	if len(got) != len(want) || slices.ContainsFunc(want, func(k topic.Key) bool { return !slices.Contains(got, k) }) {
		return fmt.Errorf("the list of node %d is %#v, want %#v", host.Node, got, want)
	}
	return nil
}

// checkKeys stores different batches under keys that are easy to confuse, on two nodes.
func (s *suite) checkKeys(ctx context.Context) error {
	keys := []topic.Key{
		keyOf("orders", 1, 1), keyOf("orders", 1, 10), keyOf("orders", 1, math.MaxUint32), keyOf("orders", 2, 1), keyOf("Orders", 3, 1),
		keyOf("aux", 4, 0), keyOf("nul.x", 5, 0), keyOf("orders.", 6, 0), keyOf(".a-1.log", 7, 0), keyOf(strings.Repeat("X", 249), 8, 0),
	}
	var replicas []*replica
	for i, host := range s.hosts {
		if err := s.expectListed(ctx, host); err != nil {
			return err
		}
		for _, key := range keys[:len(keys)/(i+1)] {
			r := s.newReplica(host, key, uint64(len(replicas)))
			if err := r.do(ctx, r.drop, r.open, r.append, r.sync); err != nil {
				return err
			}
			replicas = append(replicas, r)
		}
	}
	for i, r := range replicas {
		var left []topic.Key
		for _, other := range replicas[i:] {
			if other.host == r.host {
				left = append(left, other.key)
			}
		}
		if err := s.expectListed(ctx, r.host, left...); err != nil {
			return err
		}
		listed := func(ctx context.Context) error { return s.expectListed(ctx, r.host, left...) } // an empty log has an id to keep
		if err := r.do(ctx, r.reopen, r.drop, r.open, r.reopen, listed, r.drop); err != nil {
			return err
		}
	}
	return s.expectListed(ctx, s.hosts[1])
}

// checkLimits stores the largest batches and numbers.
func (s *suite) checkLimits(ctx context.Context) error {
	r := s.newReplica(s.hosts[0], keyOf("limits", 9, 0), 0)
	start := topic.Position{Epoch: math.MaxUint64 - 1, Offset: 1 << 62}
	full := make([][]byte, storage.MaxEvents)
	for i := range full {
		full[i] = r.event(storage.MaxBytes / storage.MaxEvents)
	}
	var batches []storage.Batch
	offset := start.Offset
	for i, events := range [][][]byte{nil, {r.event(storage.MaxBytes)}, {nil}, make([][]byte, storage.MaxEvents), full, {{}, {0}, {}}} {
		batches = append(batches, storage.Batch{
			Epoch: math.MaxUint64, Offset: offset, Time: int64(i-1) << 42, Writer: math.MaxUint64 - uint64(i), Sequence: math.MaxUint64, Events: events,
		})
		offset += uint64(len(events))
	}
	return r.do(ctx, r.open, func(ctx context.Context) error { return r.resetTo(ctx, start) }, r.reopen,
		func(ctx context.Context) error { return r.appendBatches(ctx, batches) }, r.verify, r.sync, r.reopen, r.drop)
}

func (s *suite) checkHistories(ctx context.Context) error {
	for history := range uint64(4) {
		r := s.newReplica(s.hosts[0], keyOf("histories", 10, uint32(history)), 100+history)
		r.crashes = s.Crash != nil
		if err := r.do(ctx, r.open, r.steps(150), r.verify, r.drop); err != nil {
			return err
		}
	}
	return nil
}

func (s *suite) checkConcurrency(ctx context.Context) error {
	var group sync.WaitGroup
	errs := make([]error, 6)
	for i := range errs {
		r := s.newReplica(s.hosts[i%2], keyOf("concurrent", 11, uint32(i/2)), uint64(200+i))
		group.Go(func() { errs[i] = r.do(ctx, r.open, r.steps(30), r.verify, r.drop) })
	}
	group.Wait()
	return errors.Join(errs...)
}

// checkInterruptions repeats one history with every sort of change, and crashes at a later call to the disk each time.
func (s *suite) checkInterruptions(ctx context.Context) error {
	history := func() (*replica, error) {
		r := s.newReplica(s.hosts[0], keyOf("interrupted", 12, 0), 300)
		return r, r.do(ctx, r.open, r.fill, r.append, r.truncateEnd, r.fill, r.truncateStart, r.reopen, r.append, r.reset,
			r.fill, r.keepLast, r.append, r.sync, r.steps(10), r.fill, r.drop)
	}
	if _, err := history(); err != nil { // from here on, a call that fails has been interrupted
		return err
	}
	for calls, complete := 0, false; !complete; calls++ {
		s.Interrupt(calls)
		r, err := history()
		if complete = err == nil; !complete && !errors.As(err, new(*failedCall)) {
			return err
		}
		r.rand = rand.New(rand.NewPCG(s.Seed, uint64(1000+calls)))
		r.crashOnly()
		s.Interrupt(r.rand.IntN(16)) // the recovery may be interrupted too
		if err := r.do(ctx, r.open); err != nil && !errors.As(err, new(*failedCall)) {
			return fmt.Errorf("after %d calls to the disk: %w", calls, err)
		}
		if err := r.do(ctx, r.crash, r.append, r.sync, r.append, r.crash, r.drop); err != nil {
			return fmt.Errorf("after %d calls to the disk: %w", calls, err)
		}
		if err := s.expectListed(ctx, r.host); err != nil {
			return fmt.Errorf("after %d calls to the disk: %w", calls, err)
		}
	}
	return nil
}

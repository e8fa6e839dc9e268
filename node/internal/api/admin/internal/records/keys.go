package records

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// This file finds the partitions that store a key of a compacted topic.
//
// Compaction works within one partition, and producers don't agree on a hash. Say that kcat has put the key "alice"
// into partition 2, and the topic's own hash gives 0. A tombstone in partition 0 would delete nothing, and a new value
// there would exist beside the old one. So a write goes to where its key is, and only a new key goes by the hash.
//
// That takes one read of the topic. Later writes read only what has been appended since, so a bulk load stays linear.

const (
	// maxIndexedKeys limits the keys of all indexes on a node, each of which takes about 60 bytes.
	maxIndexedKeys = 1 << 20
	// indexLifetime is how long an index outlasts its last write.
	indexLifetime = 5 * time.Minute
)

var errTooManyKeys = errors.New("too many keys")

// keyIndexes has an index for each compacted topic to which somebody is writing.
type keyIndexes struct {
	// keys counts the keys of all indexes.
	keys atomic.Int64

	mu      sync.Mutex
	byTopic map[indexName]*keyIndex
}

// indexName includes the number of partitions, because the hash of each key changes with it.
type indexName struct {
	topicID    string
	partitions uint32
}

// keyIndex says where the keys of one topic are, as of the positions in read.
type keyIndex struct {
	all    *keyIndexes
	expiry *time.Timer
	// turn is held by the one request that uses the fields below.
	turn chan struct{}

	read []topiclog.Cursor // by partition
	// places is nil while every key has been where the topic's hash puts it, which is the usual case. The first key that
	// is elsewhere makes the index read the topic again, and remember all keys.
	places map[uint64][]keyPlace
	seed   maphash.Seed
}

// keyPlace is a partition that has a record of a key.
type keyPlace struct {
	partition uint32
	// isDeleted means that its last record there is a tombstone that counts.
	isDeleted bool
}

// take returns the index of a topic once no other request uses it. The caller must release it.
func (all *keyIndexes) take(ctx context.Context, t Topic) (*keyIndex, error) {
	name := indexName{t.ID, t.Partitions}
	all.mu.Lock()
	x := all.byTopic[name]
	if x == nil {
		x = &keyIndex{all: all, turn: make(chan struct{}, 1), read: make([]topiclog.Cursor, t.Partitions), seed: maphash.MakeSeed()}
		x.expiry = time.AfterFunc(indexLifetime, func() { all.expire(name, x) })
		all.byTopic[name] = x
	}
	all.mu.Unlock()
	select {
	case x.turn <- struct{}{}:
		return x, nil
	case <-ctx.Done():
		return nil, fail(client.CodeBusy, "another write is looking for the keys of topic %q: nothing was stored, so try again", t.Name)
	}
}

func (x *keyIndex) release() {
	x.expiry.Reset(indexLifetime)
	<-x.turn
}

func (all *keyIndexes) expire(name indexName, x *keyIndex) {
	all.mu.Lock()
	if all.byTopic[name] == x {
		delete(all.byTopic, name)
	}
	all.mu.Unlock()
	x.turn <- struct{}{}
	x.forget()
	<-x.turn
}

func (x *keyIndex) forget() {
	x.all.keys.Add(-int64(len(x.places)))
	x.places = nil
	clear(x.read)
}

// partitionsOf returns the partitions that store a value of a key. If none does, it returns the partition from which the key
// was deleted, because its producer will come back there, or else home.
func (x *keyIndex) partitionsOf(key []byte, home uint32) (partitions []uint32) {
	places := x.places[maphash.Bytes(x.seed, key)]
	for _, p := range places {
		if !p.isDeleted {
			partitions = append(partitions, p.partition)
		}
	}
	switch {
	case len(partitions) > 0:
		return partitions
	case len(places) > 0:
		return []uint32{places[0].partition}
	}
	return []uint32{home}
}

func (x *keyIndex) note(key []byte, place keyPlace) error {
	hash := maphash.Bytes(x.seed, key)
	places := x.places[hash]
	if i := slices.IndexFunc(places, func(p keyPlace) bool { return p.partition == place.partition }); i >= 0 {
		places[i] = place
		return nil
	}
	x.places[hash] = append(places, place)
	if places == nil && x.all.keys.Add(1) > maxIndexedKeys {
		return errTooManyKeys
	}
	return nil
}

// keySearch brings an index up to date for one request.
type keySearch struct {
	*keyIndex
	logs   Logs
	topic  Topic
	homeOf func(key []byte) uint32
	until  time.Time
}

// locateKeys returns an index that includes all records which were acknowledged before the call. It keeps half of the
// request's time for the write. If that isn't enough, it fails with CodeBusy, and the next request continues.
func (s *Service) locateKeys(ctx context.Context, t Topic, homeOf func([]byte) uint32) (*keyIndex, error) {
	until := time.Now().Add(live.Remaining(ctx, time.Minute) / 2)
	waiting, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	x, err := s.indexes.take(waiting, t)
	if err != nil {
		return nil, err
	}
	err = s.updateIndex(ctx, &keySearch{keyIndex: x, logs: s.logs, topic: t, homeOf: homeOf, until: until})
	if errors.Is(err, errTooManyKeys) {
		x.forget()
		err = fail(client.CodeLimitExceeded, "the producers of topic %q place keys by a hash of their own, and there are too many "+
			"keys to remember where each is: nothing was stored, so choose the partition with --partition", t.Name)
	}
	if err != nil {
		x.release()
		return nil, err
	}
	return x, nil
}

func (s *Service) updateIndex(ctx context.Context, k *keySearch) error {
	bounds, silent, err := s.begin(ctx, k.topic, &client.RecordQuery{From: client.FromOldest})
	if err != nil {
		return err
	}
	if len(silent) > 0 {
		return fail(client.CodeUnavailable, "partition %d of the compacted topic %q may store the key, and doesn't answer: "+
			"nothing was stored, so try again, or choose the partition with --partition", silent[0].Partition, k.topic.Name)
	}
	if err := awaitTurn(ctx, s.reads); err != nil {
		return err
	}
	defer s.reads.Release()
	for {
		i := slices.IndexFunc(bounds.parts, k.lacks)
		if i < 0 {
			return nil
		}
		if err := k.readPage(ctx, &bounds.parts[i]); err != nil {
			return err
		}
		if time.Now().After(k.until) && slices.ContainsFunc(bounds.parts, k.lacks) {
			return fail(client.CodeBusy, "the node is still looking for the keys of the compacted topic %q, in partition %d: "+
				"nothing was stored, so try again, or choose the partition with --partition", k.topic.Name, bounds.parts[i].partition)
		}
	}
}

// lacks reports whether the index isn't at the end of a partition. After an accepted loss it may be beyond that end.
func (k *keySearch) lacks(p part) bool {
	at := k.read[p.partition].Offset
	return at < p.to || at > p.to && p.epoch > k.read[p.partition].Epoch
}

// readPage indexes the next page of a partition.
func (k *keySearch) readPage(ctx context.Context, p *part) error {
	at := &k.read[p.partition]
	if at.Offset < p.from || at.Offset > p.to {
		*at = topiclog.Cursor{Offset: p.from}
	}
	at.TopicID = k.topic.ID
	if at.Offset == p.to {
		return nil
	}
	found, runs, err := k.logs.Inspect(ctx, k.topic.Name, p.partition, *at, storage.MaxBytes)
	if lost, ok := errors.AsType[*topiclog.LostError](err); ok && lost.Next.TopicID == k.topic.ID {
		*at = lost.Next
		return nil
	}
	if gap, ok := errors.AsType[*topiclog.GapError](err); ok {
		*at = gap.Next
		return nil
	}
	if err != nil {
		return err
	}
	in := page{Page: found, runs: runs, hasRecords: true}
	for i := range in.Events {
		e := &in.Events[i]
		if k.places == nil && k.homeOf(e.Key) != p.partition {
			k.places = map[uint64][]keyPlace{}
			clear(k.read)
			return nil
		}
		if k.places == nil {
			continue
		}
		run, isInTransaction := in.runOf(e)
		isDeleted := in.isTombstone(e) && (!isInTransaction || fates[run.Fate] == client.FateCommitted)
		if err := k.note(e.Key, keyPlace{p.partition, isDeleted}); err != nil {
			return err
		}
	}
	if found.Next.Offset <= at.Offset { // an accepted loss or a cleaning can move the end of a log back
		p.to = at.Offset
	} else {
		*at = found.Next
		p.to = max(p.to, at.Offset)
	}
	return nil
}

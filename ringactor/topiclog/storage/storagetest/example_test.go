package storagetest_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sort"
	"sync"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage/storagetest"
)

// memory keeps logs until the process ends. Their ids go with them, so the cluster then copies them from other replicas.
type memory struct{ logs sync.Map }

type place struct {
	node uint64
	key  topic.Key
}

func (m *memory) List(_ context.Context, host topic.Host) (keys []topic.Key, _ error) {
	for p := range m.logs.Range {
		if p := p.(place); p.node == host.Node {
			keys = append(keys, p.key)
		}
	}
	return keys, nil
}

func (m *memory) Open(_ context.Context, host topic.Host, key topic.Key, newID topic.ID) (storage.Log, error) {
	log, _ := m.logs.LoadOrStore(place{host.Node, key}, &memoryLog{id: newID})
	return log.(*memoryLog), nil
}

func (m *memory) Drop(_ context.Context, host topic.Host, key topic.Key) error {
	m.logs.Delete(place{host.Node, key})
	return nil
}

type memoryLog struct {
	id      topic.ID
	start   topic.Position
	batches []storage.Batch
}

func (l *memoryLog) ID() topic.ID                        { return l.id }
func (l *memoryLog) Bounds() (start, end topic.Position) { return l.start, l.endOf(len(l.batches)) }
func (l *memoryLog) Sync(context.Context) error          { return nil }
func (l *memoryLog) Close() error                        { return nil }

// upTo counts the batches that don't end after a position.
func (l *memoryLog) upTo(p topic.Position) int {
	return sort.Search(len(l.batches), func(i int) bool { return storage.Compare(l.batches[i].End(), p) > 0 })
}

func (l *memoryLog) endOf(count int) topic.Position {
	if count == 0 {
		return l.start
	}
	return l.batches[count-1].End()
}

func (l *memoryLog) Append(_ context.Context, batches []storage.Batch) error {
	l.batches = append(l.batches, batches...)
	return nil
}

func (l *memoryLog) Read(_ context.Context, offset uint64, maxBytes int) (batches []storage.Batch, _ error) {
	first := sort.Search(len(l.batches), func(i int) bool { return l.batches[i].Offset >= offset || l.batches[i].End().Offset > offset })
	for _, b := range l.batches[first:] {
		for _, event := range b.Events {
			maxBytes -= len(event)
		}
		if maxBytes < 0 && b.Offset > offset { // the batch with the event at offset may have any size
			break
		}
		batches = append(batches, b)
	}
	return batches, nil
}

func (l *memoryLog) EpochEnd(_ context.Context, epoch uint64) (topic.Position, error) {
	return l.endOf(l.upTo(topic.Position{Epoch: epoch, Offset: math.MaxUint64})), nil
}

func (l *memoryLog) TruncateEnd(_ context.Context, end topic.Position) error {
	l.batches = slices.Delete(l.batches, l.upTo(end), len(l.batches))
	return nil
}

func (l *memoryLog) TruncateStart(_ context.Context, start topic.Position) error {
	l.start, l.batches = start, slices.Delete(l.batches, 0, l.upTo(start))
	return nil
}

func (l *memoryLog) Reset(_ context.Context, start topic.Position) error {
	l.start, l.batches = start, nil
	return nil
}

// This is a complete storage, which topiclog.Topics takes in place of topiclog.Files.
func Example() {
	err := storagetest.Check(context.Background(), storagetest.Target{Storage: &memory{}})
	fmt.Println(err)
	// Output: <nil>
}

package storagetest

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// model is what a log contains.
type model struct {
	id      topic.ID // 0 if there is no log
	start   topic.Position
	batches []storage.Batch
	synced  int // how many of the batches are durable
}

// endOf returns the position after the first n batches.
func (m *model) endOf(n int) topic.Position {
	if n == 0 {
		return m.start
	}
	return m.batches[n-1].End()
}

func (m *model) end() topic.Position { return m.endOf(len(m.batches)) }

// countUpTo returns how many batches don't end after a position.
func (m *model) countUpTo(end topic.Position) (n int) {
	for n < len(m.batches) && storage.Compare(m.batches[n].End(), end) <= 0 {
		n++
	}
	return n
}

// from returns the batches from the one with which a Read begins.
func (m *model) from(offset uint64) []storage.Batch {
	for i := range m.batches {
		if b := &m.batches[i]; b.Offset >= offset || b.End().Offset > offset {
			return m.batches[i:]
		}
	}
	return nil
}

// allows reports whether a log has what the model has, apart from up to cut batches at its start and those that aren't synced.
func (m *model) allows(got *model, cut int) bool {
	first, last := m.countUpTo(got.start), m.countUpTo(got.end())
	return first <= cut && last >= m.synced && first <= last && m.endOf(first) == got.start && sameBatches(got.batches, m.batches[first:last])
}

func (m *model) String() string {
	return fmt.Sprintf("id %d from %v to %v with %d batches", m.id, m.start, m.end(), len(m.batches))
}

func sameBatches(a, b []storage.Batch) bool {
	return slices.EqualFunc(a, b, func(a, b storage.Batch) bool {
		return a.Epoch == b.Epoch && a.Offset == b.Offset && a.Time == b.Time && a.Writer == b.Writer && a.Sequence == b.Sequence &&
			slices.EqualFunc(a.Events, b.Events, bytes.Equal)
	})
}

func cloneBatches(batches []storage.Batch) []storage.Batch {
	batches = slices.Clone(batches)
	for i := range batches {
		events := slices.Clone(batches[i].Events)
		for j := range events {
			events[j] = bytes.Clone(events[j])
		}
		batches[i].Events = events
	}
	return batches
}

func hasEvents(b storage.Batch) bool { return len(b.Events) > 0 }

func eventBytes(batches ...storage.Batch) (size int) {
	for _, b := range batches {
		for _, event := range b.Events {
			size += len(event)
		}
	}
	return size
}

// describe prints the first few of some batches.
func describe(batches []storage.Batch) string {
	text := fmt.Sprint(len(batches), " batches")
	for _, b := range batches[:min(len(batches), 4)] {
		text += fmt.Sprintf(" {epoch %d, offset %d, time %d, writer %d, sequence %d, %d events, %d bytes}",
			b.Epoch, b.Offset, b.Time, b.Writer, b.Sequence, len(b.Events), eventBytes(b))
	}
	return text
}

package worlds_test

import (
	"context"
	"reflect"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// recordOf gives an event its other fields, which follow from its place. They are missing, empty or filled in turn.
func (s *streams) recordOf(b *sentBatch, index int) topiclog.Record {
	r, n := topiclog.Record{Data: b.events[index]}, b.id+index
	if !s.hasRecords || b.isFull {
		return r
	}
	choices := [][]byte{nil, {}, {byte(b.id), byte(index)}}
	r.Key = choices[n%3]
	for i := range n % 4 {
		r.Headers = append(r.Headers, topiclog.Header{Key: []string{"", "trace"}[(n/4+i)%2], Value: choices[(n+i)%3]})
	}
	if n%5 > 0 {
		r.ProducedAt = time.UnixMilli(int64(n-20) << 33)
	}
	return r
}

// append stamps the batch unless stamp is nil.
func (s *streams) append(ctx context.Context, c *topiclog.Client, b *sentBatch, stamp *topiclog.Stamp) (topiclog.Cursor, error) {
	key := b.log.key
	switch {
	case s.hasRecords && !b.isFull:
		records := make([]topiclog.Record, len(b.events))
		for i := range records {
			records[i] = s.recordOf(b, i)
		}
		return c.AppendRecords(ctx, key.Topic, key.Partition, stamp, records...)
	case stamp != nil:
		return c.AppendStamped(ctx, key.Topic, key.Partition, *stamp, b.events...)
	}
	return c.Append(ctx, key.Topic, key.Partition, b.events...)
}

func (s *streams) checkRecord(b *sentBatch, index int, e topiclog.Event) {
	want := s.recordOf(b, index)
	isSame := (e.Key == nil) == (want.Key == nil) && string(e.Key) == string(want.Key) && e.ProducedAt.Equal(want.ProducedAt)
	if !isSame || len(e.Headers)+len(want.Headers) > 0 && !reflect.DeepEqual(e.Headers, want.Headers) {
		s.w.Fail("topics: a record is read as it was written", "%v has the key %q, the headers %q and the time %v at offset %d, want %q, %q and %v",
			b.log.key, e.Key, e.Headers, e.ProducedAt, e.Offset, want.Key, want.Headers, want.ProducedAt)
	}
}

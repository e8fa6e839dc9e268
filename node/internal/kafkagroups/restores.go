package kafkagroups

import (
	"context"
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// ErrPastRestore stops a group whose offset lies after the end of a restored log. New events take the offsets of the lost
// ones, so the group would skip them.
var ErrPastRestore = errors.New(`the group is past the end of a restored log, and waits for "consumers reset"`)

// CheckRestored is for an offset that was committed under another topic.Description.RestoreEpoch than the present one.
// Errors: [ErrPastRestore], and those of reading the log.
func CheckRestored(ctx context.Context, logs *topiclog.Client, key topic.Key, restoreEpoch, offset uint64) error {
	// No leader had that very epoch, so the log answers with the place up to which its events are older.
	_, err := logs.Fetch(ctx, key.Topic, key.Partition, topiclog.Cursor{TopicID: key.TopicID, Epoch: restoreEpoch, Offset: offset}, 1, 0)
	lost, isLost := errors.AsType[*topiclog.LostError](err)
	if !isLost {
		return err
	}
	if lost.Next.Offset < offset {
		return fmt.Errorf("%w: its offset in %s/%d is %d, and the new events begin at %d", ErrPastRestore, key.Topic, key.Partition, offset, lost.Next.Offset)
	}
	return nil
}

// noteRestores says so if a restore has stopped a group. The survey must have read only this group's offsets.
func (s *survey) noteRestores(ctx context.Context, g *client.KafkaGroup) {
	var places []place
	var offsets []uint64
	for _, p := range g.Partitions {
		if at := (place{p.Topic, p.Partition}); s.beforeRestore[at] && p.Lag != nil {
			places = append(places, at)
			offsets = append(offsets, *p.Offset)
		}
	}
	for _, err := range s.forEach(places, func(i int) error {
		t := s.topics[places[i].topic]
		return CheckRestored(ctx, s.logs, t.Partitions[places[i].partition].Key, t.RestoreEpoch, offsets[i])
	}) {
		if errors.Is(err, ErrPastRestore) {
			g.Stopped = err.Error()
			return
		}
	}
}

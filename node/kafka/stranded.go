package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// A batch is stranded if the log lacks its predecessor. Either that was refused or delayed and will still come, or it never will,
// because the topic was created again, or the log has forgotten an idle producer or lost its end. Kafka takes any sequence from
// a producer that it doesn't know, and so lets a second batch overtake a refused first one.
//
// Only the client knows which case it is, and it shows that by repeating its oldest open batch first. So a stranded batch
// gets an error that clients retry, and if the client then begins again with that batch, the gap is final.

// maxStranded limits the stranded batches that a connection remembers. One that is forgotten costs its client another retry.
const maxStranded = 256

// A gap is the way in which the log lacks a batch's predecessor.
type gap uint8

const (
	noGap gap = iota
	// unknownProducer means that the log remembers nothing of the producer. Once that is final, the batch is stored.
	unknownProducer
	// lostBatches means that the log knows an older sequence. Once that is final, the client is told, as by Kafka.
	lostBatches
)

// gapOf returns the gap for which the leader has refused a stamp. A batch that overlaps the log's sequences has none.
func gapOf(stamp topiclog.Stamp, err error) gap {
	refused, knowsProducer := errors.AsType[*topiclog.StampError](err)
	switch {
	case errors.Is(err, partition.ErrUnknownOutcome):
		return noGap
	case errors.Is(err, topiclog.ErrUnknownWriter):
		return unknownProducer
	case errors.Is(err, topiclog.ErrOutOfSequence) && knowsProducer && refused.Last+1 < stamp.First:
		return lostBatches
	}
	return noGap
}

// strandedBatches holds the batch at which each producer of a connection is stranded in a partition. appends.mu guards it.
type strandedBatches map[producerKey]strandedBatch

type producerKey struct {
	partition topic.Key
	writer    uint64
}

type strandedBatch struct {
	gap         gap
	epoch, base uint64
	checksum    int32
	// wasInSync means that no replica was missing when the batch was refused.
	wasInSync bool
}

// note remembers a batch that was refused for a gap, and returns the error for its client.
func (sb strandedBatches) note(s *server, a *appending, found gap) error {
	for next := a.successor; next != nil; next = next.successor {
		next.cancel() // or the leader would hold each of them in turn, for seconds
	}
	if found == lostBatches && a.finalGap == lostBatches {
		return refuse(kerr.OutOfOrderSequenceNumber, "%v", a.err)
	}
	for key := range sb {
		if len(sb) < maxStranded {
			break
		}
		delete(sb, key)
	}
	sb[producerKey{a.key, a.writer}] = strandedBatch{
		gap:       found,
		epoch:     a.epoch,
		base:      a.base,
		checksum:  a.checksum,
		wasInSync: s.areAllInSync(a.key),
	}
	return a.err
}

// resume takes the batch with which a producer begins again, and returns the gap before it if that is final.
//
// kafkajs keeps no order among concurrent sends, and builds and numbers each attempt anew. In a failover it comes back with the
// same sequence while the predecessor hangs at the silent node. So a batch with other bytes counts only if no replica is missing.
func (sb strandedBatches) resume(s *server, a *appending) gap {
	key := producerKey{a.key, a.writer}
	old, isStranded := sb[key]
	delete(sb, key)
	if !isStranded || a.epoch != old.epoch || a.base != old.base {
		return noGap
	}
	if a.checksum == old.checksum || old.wasInSync && s.areAllInSync(a.key) {
		return old.gap
	}
	return noGap
}

func (s *server) areAllInSync(key topic.Key) bool {
	p := s.brokers.view.Load().state.Partition(key.Topic, key.Partition)
	return len(p.GetIsr()) >= len(p.GetReplicas())
}

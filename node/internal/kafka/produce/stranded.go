package produce

import (
	"cmp"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// A batch is stranded if the log lacks its predecessor. Either that was refused or delayed and will still come, or it never will,
// because the topic was created again, or the log has forgotten an idle producer or lost its end. Kafka takes any sequence from
// a producer that it doesn't know, and so lets a second batch overtake a refused first one.
//
// Only the client knows which case it is, and it shows that by repeating its oldest open batch first. So a stranded batch
// gets NOT_ENOUGH_REPLICAS, which clients retry. If the client then begins again with that batch, the gap is final.
//
//	the log has   the client sends   it gets
//	nothing       5                  NOT_ENOUGH_REPLICAS
//	              5 again            stored, and the log refuses 0 to 4 from now on
//
//	0             7                  NOT_ENOUGH_REPLICAS
//	              7 again            OUT_OF_ORDER_SEQUENCE_NUMBER, so it goes on in a new epoch
//
//	0             2                  NOT_ENOUGH_REPLICAS
//	              1, and then 2      both are stored: the predecessor was only late
//
// Each connection remembers its own refusals. On a new connection, a repeat counts as a first attempt.

// maxStranded limits the stranded batches that a connection remembers. One that is forgotten costs its client another retry.
const maxStranded = 256

// gapTimeout is how long a doubtful gap lasts before its producer is told. It is twice the time after which kafkajs gives up
// a request, and half of that after which Java's client gives up a record.
const gapTimeout = time.Minute

// A gap is the way in which the log lacks a batch's predecessor.
type gap uint8

const (
	noGap gap = iota
	// unknownProducer means that the log remembers nothing of the producer. Once that is final, the batch is stored.
	unknownProducer
	// lostBatches means that the log knows an older sequence. Once that is final, the client is told, as by Kafka.
	lostBatches
	// reusedSequences is no gap, but is settled in the same way. The log has another batch with the sequences of a transactional
	// one, which is stored if its client comes again (repeats.go).
	reusedSequences
)

// gapOf returns the gap for which the leader has refused a stamp. A batch that overlaps the log's sequences has none. Nor has
// one with an unknown outcome, because it may be stored.
func gapOf(stamp topiclog.Stamp, err error) gap {
	refused, knowsProducer := errors.AsType[*topiclog.StampError](err)
	switch {
	case errors.Is(err, partition.ErrUnknownOutcome):
		return noGap
	case errors.Is(err, errReusedSequences):
		return reusedSequences
	case errors.Is(err, topiclog.ErrUnknownWriter):
		return unknownProducer
	case errors.Is(err, topiclog.ErrOutOfSequence) && knowsProducer && refused.Last+1 < stamp.First:
		return lostBatches
	}
	return noGap
}

// strandedBatches holds the batch at which each producer of a connection is stranded in a partition. pipeline.mu guards it.
type strandedBatches map[producerKey]strandedBatch

type producerKey struct {
	partition topic.Key
	writer    uint64
}

// A strandedBatch is what a connection remembers of a refused batch, to recognize it when it comes again.
type strandedBatch struct {
	gap                 gap
	epoch, baseSequence uint64
	checksum            int32
	// wasInSync means that no replica was missing when the batch was refused.
	wasInSync bool
	// since is the first of the refusals in a row that have all looked like a final gap.
	since time.Duration
}

// A partitionStatus says whether all replicas of a partition are in its in-sync set, at a time of the server's clock.
type partitionStatus struct {
	now      time.Duration
	isInSync bool
}

func (h *Handlers) statusOf(key topic.Key) partitionStatus {
	p := h.Brokers.Current().State.Partition(key.Topic, key.Partition)
	return partitionStatus{h.Now(), len(p.GetIsr()) >= len(p.GetReplicas())}
}

// recordRefusal remembers a batch that was refused for a gap, and returns the error for its client. It also cancels the
// producer's later batches that are in flight, which then fail with errors that clients retry.
func (sb strandedBatches) recordRefusal(a *pendingAppend, found gap, at partitionStatus) error {
	for next := a.successor; next != nil; next = next.successor {
		next.cancel() // or the leader would hold each of them in turn, for seconds
	}
	if found == lostBatches && a.finalGap == lostBatches {
		return errcode.Refuse(kerr.OutOfOrderSequenceNumber, "%v", a.err)
	}
	for key := range sb { // makes room by forgetting any entry
		if len(sb) < maxStranded {
			break
		}
		delete(sb, key)
	}
	sb[producerKey{a.key, a.writer}] = strandedBatch{
		gap:          found,
		epoch:        a.epoch,
		baseSequence: a.baseSequence,
		checksum:     a.checksum,
		wasInSync:    at.isInSync,
		since:        cmp.Or(a.strandedSince, at.now),
	}
	return a.err
}

// judgeRetry takes the batch with which a producer begins again, and decides whether the gap before it is final.
//
// The same sequence alone doesn't prove that. kafkajs keeps no order among concurrent sends, and builds and numbers each attempt
// again. During and after a failover it comes back with the same sequence while the predecessor is open at another node. So
// we look for two signs: the batch has the same bytes, and the in-sync set was full at the refusal and is full now.
//
//	signs   unknownProducer   lostBatches
//	both    stored            OUT_OF_ORDER_SEQUENCE_NUMBER
//	one     stored            retried, and OUT_OF_ORDER_SEQUENCE_NUMBER once that has gone on for gapTimeout
//	none    retried           retried, and gapTimeout begins again, so this can go on for ever
//
// The error needs more evidence than storing does, because the client then fails its records.
func (sb strandedBatches) judgeRetry(a *pendingAppend, at partitionStatus) {
	key := producerKey{a.key, a.writer}
	old, isStranded := sb[key]
	delete(sb, key)
	hasSameBytes := a.checksum == old.checksum
	isInSync := old.wasInSync && at.isInSync
	if !isStranded || a.epoch != old.epoch || a.baseSequence != old.baseSequence {
		return
	}
	if old.gap == reusedSequences { // that needs no signs, because it only asks whether the client is still there
		a.finalGap = reusedSequences
		return
	}
	if !hasSameBytes && !isInSync {
		return
	}
	a.strandedSince = old.since
	if old.gap == unknownProducer || hasSameBytes && isInSync || at.now-old.since >= gapTimeout {
		a.finalGap = old.gap
	}
}

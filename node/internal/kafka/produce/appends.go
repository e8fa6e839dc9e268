package produce

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// This file turns the batches of one connection into appends to logs.
//
// An idempotent producer numbers its records in each partition, from 0 in each of its epochs. A batch carries the number of its
// first record, the base sequence. We store it with a topiclog.Stamp, by which the leader orders batches and recognizes repeats.
// A stamp counts records from 1, and has the epoch in its high bits. In epoch 0:
//
//	batch            stamp
//	base  records    Follows  First  Sequence
//	0     5          none     1      5
//	5     3          5        6      8
//	8     1          8        9      9
//
// In epoch 1 all these numbers are 1<<48 higher, so the leader refuses the late batches of epoch 0 as too old.

const (
	// sequenceRange is the number at which Kafka's sequences wrap around to 0. Stamps don't wrap (see stampNear).
	sequenceRange = 1 << 31
	// A stamp's sequence has the producer's epoch above epochShift, and the count of its records below.
	epochShift = 48
	countMask  = 1<<epochShift - 1
	// maxFailed limits the failed batches that a connection remembers. Beyond it, successors wait for the leader to refuse them.
	maxFailed = 256
)

var (
	errAfterFailure = errcode.Refuse(kerr.NotEnoughReplicas, "the producer's previous batch has failed")
	errOldEpoch     = errcode.Refuse(kerr.InvalidProducerEpoch, "the producer has gone on in a later epoch")
)

// A pendingAppend is one append to a log, from the moment that its batch is read until its outcome is known. It has one batch
// of an idempotent producer, or several consecutive batches of others. All its batches share one outcome.
//
// Each one is submitted to the pipeline, even if it already has an error, because only that gives its memory back.
type pendingAppend struct {
	key     topic.Key
	timeout time.Duration

	// These are set only for an idempotent producer. The batch has count sequences from baseSequence on.
	isIdempotent        bool
	writer, epoch       uint64
	baseSequence, count uint64
	checksum            int32
	// transaction is the number of the batch's transaction, or 0. Such a batch is idempotent, so it is never merged.
	transaction uint64
	// finalGap is set if the producer has shown that it won't send the batch's predecessor (stranded.go).
	finalGap gap
	// strandedSince is when the predecessor first looked lost, by the server's clock, or 0.
	strandedSince time.Duration
	// successor is the producer's next batch, if that was submitted while this one was open. pipeline.mu guards it.
	successor *pendingAppend
	cancel    context.CancelFunc

	// Until isSent is set, later batches may be merged into these fields. pipeline.mu guards them.
	// An append has either records, or batches that are kept as they came.
	records     []topiclog.Record
	kept        []kafkabatch.Checked
	recordCount int
	// buffers is the memory into which the records point. It is recycled when the append has ended.
	buffers [][]byte
	// size is the most that the records take as events, and cost is what the append holds of the pool of batches.
	size, cost int
	isSent     bool
	// plain has the first batch's records without compression, or is nil if the append needs them only as they came.
	// plainBytes is their size in either case.
	plain      []byte
	plainBytes int

	// offset and err are final when done is closed.
	offset uint64
	err    error
	done   chan struct{}
}

// WriterOf returns the writer under which logs know a producer. Stored logs contain it, so it must never change.
func WriterOf(producer int64) uint64 { return cluster.HashPair(uint64(producer), 0) }

func (a *pendingAppend) readProducer(b *kmsg.RecordBatch) {
	if b.Magic == records.BatchVersion && b.ProducerID >= 0 {
		a.isIdempotent = true
		a.writer, a.epoch = WriterOf(b.ProducerID), uint64(b.ProducerEpoch)
		a.baseSequence, a.count = uint64(b.FirstSequence), uint64(b.NumRecords)
		a.checksum = b.CRC
	}
}

// directlyFollows reports whether this is the next batch after other, from the same idempotent producer in the same epoch.
func (a *pendingAppend) directlyFollows(other *pendingAppend) bool {
	return other != nil && a.isIdempotent && other.isIdempotent && a.writer == other.writer && a.epoch == other.epoch &&
		a.baseSequence == (other.baseSequence+other.count)%sequenceRange
}

// skipsStartOfEpoch reports whether a batch follows a failed one of an older epoch, although it doesn't begin its own epoch.
//
// Java's client sends one when a record was refused for good. Say that batches 7, 8 and 9 are open, and 7 is too large. The client
// renumbers 8 and 9 as 0 and 1 of a new epoch, and sends a new batch as 2 before it repeats those two.
func (a *pendingAppend) skipsStartOfEpoch(other *pendingAppend) bool {
	if other == nil || !a.isIdempotent || a.writer != other.writer || a.epoch <= other.epoch || a.baseSequence == 0 {
		return false
	}
	return other.hasFailed() && !errors.Is(other.err, errOldEpoch) // that error shows that a later epoch has begun
}

func (a *pendingAppend) hasFailed() bool {
	select {
	case <-a.done:
		return a.err != nil
	default:
		return false
	}
}

// A pipeline keeps the order of one connection's batches within each partition. It knows nothing of other connections.
//
// An idempotent producer's batches travel at once, and the leader orders them by their stamps.
//
// Other batches have no stamps, so only one append for each partition is on its way at a time. The next waits until that has
// ended, and is then sent even if it has failed. Batches that wait together are merged: if B and C arrive while A is on its
// way, they become one append, and are stored or refused together.
type pipeline struct {
	mu sync.Mutex
	// lastAppends has each partition's last append while that is open. An idempotent one also stays if it has failed, until the
	// partition's next batch replaces it.
	lastAppends map[topic.Key]*pendingAppend
	// lastStamps has each partition's last stored stamp. It is kept from 2³⁰ records on, to detect a wraparound.
	lastStamps map[topic.Key]topiclog.Stamp
	stranded   strandedBatches
}

// submit takes an append with records or with an error, and doesn't block. It returns the append in which the records travel,
// which is an earlier one after a merge, and how many records precede them there.
func (pl *pipeline) submit(ctx context.Context, h *Handlers, a *pendingAppend) (_ *pendingAppend, recordsBefore int) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	if pl.lastAppends == nil {
		pl.lastAppends = map[topic.Key]*pendingAppend{}
		pl.lastStamps = map[topic.Key]topiclog.Stamp{}
		pl.stranded = strandedBatches{}
	}
	previous := pl.lastAppends[a.key]
	// A producer that doesn't continue from its last batch may be repeating one that was refused for a gap.
	if a.isIdempotent && !a.directlyFollows(previous) {
		pl.stranded.judgeRetry(a, h.statusOf(a.key))
	}
	// We refuse the successor of a failed batch ourselves, with an error that clients retry. The leader would let it wait for
	// seconds. If the predecessor was meanwhile stored through another node, this costs one retry: the refused batch now
	// becomes the partition's last append, so its next attempt doesn't follow a failed one, and goes to the leader.
	if a.err == nil && (a.directlyFollows(previous) && previous.hasFailed() || a.skipsStartOfEpoch(previous)) {
		a.err = errAfterFailure
	}
	if a.err == nil && previous != nil && previous.canMerge(a) {
		recordsBefore = previous.recordCount
		previous.recordCount += a.recordCount
		previous.kept = append(previous.kept, a.kept...)
		previous.records = append(previous.records, a.records...)
		previous.buffers = append(previous.buffers, a.buffers...)
		previous.size += a.size
		previous.cost += a.cost
		return previous, recordsBefore
	}
	a.done = make(chan struct{})
	if a.err == nil || a.isIdempotent {
		pl.lastAppends[a.key] = a
	}
	if a.err != nil {
		pl.finish(h, a)
		return a, 0
	}
	if a.directlyFollows(previous) {
		previous.successor = a
	}
	ctx, a.cancel = context.WithTimeout(ctx, a.timeout)
	go pl.run(ctx, h, a, previous)
	return a, 0
}

// canMerge reports whether the next batch can travel in this append.
func (a *pendingAppend) canMerge(next *pendingAppend) bool {
	haveOneForm := a.records != nil && next.records != nil || a.kept != nil && next.kept != nil
	fitTogether := a.size+next.size <= records.MaxPlainBytes && a.recordCount+next.recordCount <= storage.MaxEvents
	return !a.isSent && !a.isIdempotent && !next.isIdempotent && haveOneForm && fitTogether
}

// run sends an append, and records its outcome. It goes on if the client leaves, because one with acks=0 may do so at once.
func (pl *pipeline) run(ctx context.Context, h *Handlers, a, previous *pendingAppend) {
	defer a.cancel()
	if previous != nil && !a.isIdempotent {
		<-previous.done
	}
	pl.mu.Lock()
	a.isSent = true
	recent := pl.lastStamps[a.key]
	pl.mu.Unlock()

	var at topiclog.Cursor
	var stamp topiclog.Stamp
	var err error
	if a.isIdempotent {
		at, stamp, err = a.appendIdempotent(ctx, h, recent)
	} else {
		at, _, err = a.store(ctx, h.Logs, nil)
	}

	pl.mu.Lock()
	defer pl.mu.Unlock()
	a.offset, a.err = at.Offset, err
	// Only the oldest open batch can be stranded. A later one may merely have overtaken its predecessor.
	if found := gapOf(stamp, err); found != noGap && !a.directlyFollows(previous) {
		a.err = pl.stranded.recordRefusal(a, found, h.statusOf(a.key))
	}
	if err == nil {
		h.Meters.ProducedRecords.Add(uint64(a.recordCount))
		if stamp.Sequence&countMask >= sequenceRange/2 {
			pl.lastStamps[a.key] = stamp
		}
	}
	pl.finish(h, a)
}

// finish gives back the append's memory, and wakes those who wait for its outcome. The caller holds mu.
func (pl *pipeline) finish(h *Handlers, a *pendingAppend) {
	h.Batches.Adjust(-a.cost)
	buffers.Put(a.buffers...)
	a.records, a.buffers = nil, nil
	a.kept, a.plain = nil, nil
	isWorthKeeping := a.err != nil && a.isIdempotent && len(pl.lastAppends) <= maxFailed
	if pl.lastAppends[a.key] == a && !isWorthKeeping {
		delete(pl.lastAppends, a.key)
	}
	close(a.done)
}

// store makes one attempt. stamp is nil unless the producer is idempotent.
func (a *pendingAppend) store(ctx context.Context, logs *topiclog.Client, stamp *topiclog.Stamp) (_ topiclog.Cursor, isRepeat bool, _ error) {
	return topiclog.RawOf(logs).Append(ctx, a.key.Topic, a.key.Partition, stamp, a.transaction, a.records, a.kept)
}

// readStored returns a page of the append's log, with the records of all transactions.
func (a *pendingAppend) readStored(ctx context.Context, logs *topiclog.Client, from topiclog.Cursor, maxBytes int) (topiclog.Page, error) {
	page, _, err := topiclog.RawOf(logs).Fetch(ctx, a.key.Topic, a.key.Partition, from, kafkabatch.Reading{MaxBytes: maxBytes, WantsAll: true})
	return page, err
}

// appendIdempotent stores the batch of an idempotent producer. recent is any earlier stamp in the partition, or zero.
//
// A batch doesn't say how often its producer's sequences have wrapped. We guess that from recent, and assume no wrap on a new
// connection. If the guess is wrong, the leader's refusal names the writer's last sequence, and a second attempt uses that.
func (a *pendingAppend) appendIdempotent(ctx context.Context, h *Handlers, recent topiclog.Stamp) (topiclog.Cursor, topiclog.Stamp, error) {
	if recent.Writer != a.writer {
		recent.Sequence = 0
	}
	stamp := a.stampNear(recent.Sequence)
	at, isRepeat, err := a.store(ctx, h.Logs, &stamp)
	switch refused, ok := errors.AsType[*topiclog.StampError](err); {
	case !ok, ctx.Err() != nil:
	case refused.Last>>epochShift > a.epoch && errors.Is(err, partition.ErrInvalid):
		err = errOldEpoch
	case refused.Last>>epochShift == a.epoch && a.stampNear(refused.Last).Sequence != stamp.Sequence:
		stamp = a.stampNear(refused.Last)
		at, isRepeat, err = a.store(ctx, h.Logs, &stamp)
	}
	if isRepeat {
		at, err = a.resolveRepeat(ctx, h, stamp, at)
	}
	return at, stamp, err
}

// stampNear returns the stamp of the batch, with the number of wraparounds that brings it closest to a known sequence.
//
// Say that the writer has stored 2³¹+10 records. A batch with base sequence 10 is then the next one, and follows 2³¹+10. One with
// base sequence 2³¹-5 is a repeat from just before the wrap, and follows 2³¹-5. Base sequence 0 is no exception: near 2³¹ it
// follows 2³¹, and only near 0 does it begin the epoch.
func (a *pendingAppend) stampNear(sequence uint64) topiclog.Stamp {
	base, sent := a.baseSequence, sequence&countMask
	if sequence>>epochShift == a.epoch && sent+sequenceRange/2 > base {
		base += (sent + sequenceRange/2 - base) / sequenceRange * sequenceRange
	}
	previous := a.epoch<<epochShift + base
	stamp := topiclog.Stamp{Writer: a.writer, First: previous + 1, Sequence: previous + a.count}
	// An epoch's first batch follows nothing. Nor does one with which a producer that the log has forgotten begins again.
	if base > 0 && a.finalGap != unknownProducer {
		stamp.Follows = &previous
	}
	return stamp
}

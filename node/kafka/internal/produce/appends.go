package produce

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/node/kafka/internal/budget"
	"github.com/hupe1980/rivven-cluster/node/kafka/internal/cluster"
	"github.com/hupe1980/rivven-cluster/node/kafka/internal/errcode"
	"github.com/hupe1980/rivven-cluster/node/kafka/internal/records"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// sequenceRange is the number after which Kafka's sequences begin again at 0. Stamps count on.
	sequenceRange = 1 << 31
	// A stamp's sequence has the producer's epoch above epochShift, so that the leader refuses the late batches of an older one.
	epochShift = 48
	countMask  = 1<<epochShift - 1
	// maxFailed limits the failed batches that a connection remembers. Beyond it, successors wait for the leader to refuse them.
	maxFailed = 256
)

var (
	errAfterFailure = errcode.Refuse(kerr.NotEnoughReplicas, "the producer's previous batch has failed")
	errOldEpoch     = errcode.Refuse(kerr.InvalidProducerEpoch, "the producer has gone on in a later epoch")
)

// pendingAppend is one append to a log: a batch, or several in a row from a producer that isn't idempotent.
type pendingAppend struct {
	key     topic.Key
	timeout time.Duration
	// writer stands for an idempotent producer. Its batch has count sequences from base on, in one of its epochs.
	isIdempotent        bool
	writer, epoch       uint64
	baseSequence, count uint64
	checksum            int32
	// finalGap is set if the producer has shown that it won't send the batch's predecessor.
	finalGap gap
	// strandedSince is the time of server.now since which all signs have said so, or 0.
	strandedSince time.Duration
	// successor is the producer's next batch, if that has started while this one was open. pipeline.mu guards it.
	successor *pendingAppend
	cancel    context.CancelFunc

	// Until isSent is set, later batches may add to these. pipeline.mu guards them. cost is taken from the pool of batches.
	// An append has either records, or batches that are kept as they came. A large batch may have parts too, or only those.
	records     []topiclog.Record
	kept        []kafkabatch.Checked
	parts       []part
	recordCount int
	buffers     [][]byte // into which the records point
	size, cost  int      // size is the most that the records take as events
	isSent      bool
	// plain has the first batch's records without compression, or is nil if the append needs them only as they came.
	// plainBytes is their size in either case.
	plain      []byte
	plainBytes int

	// offset and err are final when done is closed.
	offset uint64
	err    error
	done   chan struct{}
	// isScattered means that other records have landed between the parts.
	isScattered bool
}

func WriterOf(producer int64) uint64 { return cluster.HashPair(uint64(producer), 0) }

func (a *pendingAppend) readProducer(b *kmsg.RecordBatch) {
	if b.Magic == records.BatchVersion && b.ProducerID >= 0 {
		a.isIdempotent = true
		a.writer, a.epoch = WriterOf(b.ProducerID), uint64(b.ProducerEpoch)
		a.baseSequence, a.count = uint64(b.FirstSequence), uint64(b.NumRecords)
		a.checksum = b.CRC
	}
}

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

// pipeline keeps the order of one connection's batches within each partition.
//
// An idempotent producer's batches travel at once, and the leader orders them by their stamps. Any other batch waits for the
// one before it, and all that have waited together become one append.
type pipeline struct {
	mu sync.Mutex
	// lastAppends has each partition's last append, while that is open or if it has failed.
	lastAppends map[topic.Key]*pendingAppend
	// lastStamps has the sequence of the last stamp in each partition, once that is large enough to tell the lap by.
	lastStamps map[topic.Key]topiclog.Stamp
	stranded   strandedBatches
}

// submit takes an append with records or with an error. It returns the append in which the records travel, and how many precede them there.
func (pl *pipeline) submit(ctx context.Context, h *Handlers, a *pendingAppend) (_ *pendingAppend, recordsBefore int) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	if pl.lastAppends == nil {
		pl.lastAppends = map[topic.Key]*pendingAppend{}
		pl.lastStamps = map[topic.Key]topiclog.Stamp{}
		pl.stranded = strandedBatches{}
	}
	previous := pl.lastAppends[a.key]
	if a.isIdempotent && !a.directlyFollows(previous) {
		pl.stranded.judgeRetry(a, h.statusOf(a.key))
	}
	// The leader would let such a batch wait for seconds. If its predecessor was in fact stored through another node, it costs one retry.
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

func (a *pendingAppend) canMerge(next *pendingAppend) bool {
	haveOneForm := a.records != nil && next.records != nil || a.kept != nil && next.kept != nil
	return haveOneForm && !a.isIdempotent && !next.isIdempotent && !a.isSent && a.size+next.size <= records.MaxPlainBytes && a.recordCount+next.recordCount <= storage.MaxEvents
}

// run goes on if the client leaves, because one that wants no answers may do so at once.
func (pl *pipeline) run(ctx context.Context, h *Handlers, a, previous *pendingAppend) {
	defer a.cancel()
	if previous != nil && !a.isIdempotent {
		<-previous.done
	}
	pl.mu.Lock()
	a.isSent = true
	stamp := pl.lastStamps[a.key]
	pl.mu.Unlock()

	var at topiclog.Cursor
	var err error
	if a.isIdempotent {
		at, stamp, err = a.appendIdempotent(ctx, h, stamp)
	} else {
		at, _, err = a.store(ctx, h.Logs, nil)
	}

	pl.mu.Lock()
	defer pl.mu.Unlock()
	a.offset, a.err = at.Offset, err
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

func (pl *pipeline) finish(h *Handlers, a *pendingAppend) {
	h.Batches.Adjust(-a.cost)
	budget.Recycle(a.buffers...)
	a.records, a.buffers = nil, nil
	a.kept, a.parts, a.plain = nil, nil, nil
	isWorthKeeping := a.err != nil && a.isIdempotent && len(pl.lastAppends) <= maxFailed
	if pl.lastAppends[a.key] == a && !isWorthKeeping {
		delete(pl.lastAppends, a.key)
	}
	close(a.done)
}

// store makes one attempt. stamp is nil unless the producer is idempotent.
func (a *pendingAppend) store(ctx context.Context, logs *topiclog.Client, stamp *topiclog.Stamp) (_ topiclog.Cursor, isRepeat bool, _ error) {
	if a.parts != nil {
		at, err := a.appendLarge(ctx, logs)
		return at, false, err
	}
	return kafkabatch.LogsOf(logs).Append(ctx, a.key.Topic, a.key.Partition, stamp, a.records, a.kept)
}

// appendIdempotent stores the batch of an idempotent producer. recent is any earlier stamp in the partition, or zero.
//
// A batch doesn't say how often its producer's sequences have wrapped. If the guess from recent is wrong, the refusal tells.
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
		at, err = a.resolveRepeat(ctx, h, at)
	}
	return at, stamp, err
}

// stampNear returns the stamp of the batch in the lap that brings it closest to a sequence. A stamp's sequence counts the
// records that the writer has sent in its epoch, so that each batch can name the one that it follows.
func (a *pendingAppend) stampNear(sequence uint64) topiclog.Stamp {
	base, sent := a.baseSequence, sequence&countMask
	if sequence>>epochShift == a.epoch && sent+sequenceRange/2 > base {
		base += (sent + sequenceRange/2 - base) / sequenceRange * sequenceRange
	}
	previous := a.epoch<<epochShift + base
	stamp := topiclog.Stamp{Writer: a.writer, First: previous + 1, Sequence: previous + a.count}
	if base > 0 && a.finalGap != unknownProducer {
		stamp.Follows = &previous
	}
	return stamp
}

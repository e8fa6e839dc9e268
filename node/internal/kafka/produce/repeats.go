package produce

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// The log recognizes a repeat by its sequences alone, as Kafka does. But kafkajs gives the sequences of a failed send to
// whatever it sends next, even if that send was stored. Kafka then acknowledges records that it doesn't have.
//
// In a transaction, equal records aren't enough. Clients from before KIP-890 keep their epoch and their sequences from one
// transaction to the next. Say that the log has a batch of transaction 7, which has ended, and the same batch arrives in 8:
//
//   - kafkajs may have given up its send, aborted 7, and sent the records again. If we acknowledged the stored copy, it would
//     commit 8 without them.
//   - It may be a late copy of the first request. If we stored it, 8 would commit records twice, or records that were aborted.
//
// Nobody waits for the answer to a late copy. So the batch first gets an error that clients retry, and is stored only if it comes
// again on the same connection.

var errReusedSequences = errcode.Refuse(kerr.NotEnoughReplicas, "the log has another batch with these sequences: send this one again")

// resolveRepeat returns where the records of a batch are, once the log has found its stamp at a cursor. If other records are
// there, it stores the batch nevertheless. Refusing it for good could stall the producer, whose next batch gets the same sequences.
func (a *pendingAppend) resolveRepeat(ctx context.Context, h *Handlers, stamp topiclog.Stamp, at topiclog.Cursor) (topiclog.Cursor, error) {
	isOther, err := a.differsFromLog(ctx, h, at)
	switch {
	case err != nil:
		return at, fmt.Errorf("%w: the log has a batch with these sequences, but can't show it: %s", partition.ErrUnknownOutcome, err.Error())
	case !isOther:
		return at, nil
	case a.transaction != 0 && a.finalGap != reusedSequences:
		return at, errReusedSequences
	}
	var substitute *topiclog.Stamp
	if a.transaction != 0 {
		if substitute, err = a.substituteStamp(ctx, h, stamp); err != nil {
			return at, err
		}
	}
	at, isRepeat, err := a.store(ctx, h.Logs, substitute)
	if !isRepeat {
		h.Meters.ReusedSequences.Add(1)
	}
	return at, err
}

// substituteStamp returns the stamp for a transactional batch whose own is taken. Its writer is a hash of that stamp, the
// transaction and the records, so the log still recognizes a repeat of just this batch.
func (a *pendingAppend) substituteStamp(ctx context.Context, h *Handlers, taken topiclog.Stamp) (*topiclog.Stamp, error) {
	plain, err := a.plainRecords(ctx, h)
	if err != nil {
		return nil, err
	}
	writer := cluster.HashPair(cluster.HashPair(taken.Writer, taken.Sequence), a.transaction)
	add := func(key, value []byte) {
		writer = cluster.HashPair(writer, cluster.HashPair(xxhash.Sum64(key), xxhash.Sum64(value)))
	}
	for r := kafkabatch.NewReader(plain); r.Next(); {
		add(r.Key, r.Value)
		for range r.Headers {
			add(r.NextHeader())
		}
	}
	return &topiclog.Stamp{Writer: writer, First: taken.First, Sequence: taken.Sequence}, nil
}

// differsFromLog compares the batch with the records from a cursor on, as far as the log still has them.
func (a *pendingAppend) differsFromLog(ctx context.Context, h *Handlers, at topiclog.Cursor) (bool, error) {
	if err := h.Readers.Take(ctx); err != nil {
		return false, err
	}
	defer h.Readers.Release()
	if a.transaction != 0 { // the cleaner spares open records, so one that is gone belonged to another transaction
		stored, err := topiclog.RawOf(h.Logs).TransactionAt(ctx, a.key.Topic, a.key.Partition, topiclog.Cursor{TopicID: at.TopicID, Offset: at.Offset})
		if err != nil || stored != a.transaction {
			return true, err
		}
	}
	plain, err := a.plainRecords(ctx, h)
	if err != nil {
		return false, err
	}
	sent, nextSent := kafkabatch.NewReader(plain), at.Offset
	for next := at.Offset; next < at.Offset+a.count; {
		page, err := a.readStored(ctx, h.Logs, topiclog.Cursor{TopicID: at.TopicID, Offset: next}, a.size)
		if _, isRemoved := errors.AsType[*topiclog.LostError](err); isRemoved {
			return false, nil
		}
		if err != nil || len(page.Events) == 0 {
			return false, err
		}
		for _, e := range page.Events {
			for ; nextSent <= e.Offset; nextSent++ { // compaction may have left holes
				if !sent.Next() {
					return false, nil
				}
			}
			if !hasContent(e, &sent) {
				return true, nil
			}
		}
		next = page.Next.Offset
	}
	return false, nil
}

// plainRecords returns the batch's records without compression. The append's cost covers them, because the log's copy is gone.
func (a *pendingAppend) plainRecords(ctx context.Context, h *Handlers) ([]byte, error) {
	if a.kept == nil {
		return a.plain, nil
	}
	b := a.kept[0]
	if b.Codec() == kafkabatch.None {
		return b.Records(), nil
	}
	u, err := h.Unpackers.Take(ctx)
	if err != nil {
		return nil, err
	}
	defer h.Unpackers.Release(u)
	return u.Decompress(b.Codec(), b.Records(), make([]byte, a.plainBytes+1))
}

// hasContent compares an event with a reader's present record. It ignores timestamps, which kafkajs sets again in each attempt.
func hasContent(e topiclog.Event, r *kafkabatch.Reader) bool {
	if !bytes.Equal(e.Key, r.Key) || !bytes.Equal(e.Data, r.Value) || len(e.Headers) != r.Headers {
		return false
	}
	for _, h := range e.Headers {
		if key, value := r.NextHeader(); h.Key != string(key) || !bytes.Equal(h.Value, value) {
			return false
		}
	}
	return true
}

package produce

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
)

// Kafka's leader asks the coordinator whether a partition belongs to the producer's transaction. From version 12 on, that also
// adds the partition, and begins the transaction if necessary (KIP-890).
//
// We ask the ledger the same about the topic, and get the transaction's number, which the records then carry. Each request asks
// again, because only the ledger knows whether the producer has been fenced since. If that happens between the answer and the
// append, the records have the number of an aborted transaction, and no reader of committed records ever sees them.

const (
	// firstWithImplicitAdd is the version of Produce that needs no AddPartitionsToTxn.
	firstWithImplicitAdd = 12
	// maxTopicsAhead limits the topics that one question covers.
	maxTopicsAhead = 64
)

var (
	errNoID       = errcode.Refuse(kerr.TransactionalIDAuthorizationFailed, "the batch is transactional, but its request has no transactional id")
	errNoFlag     = errcode.Refuse(kerr.InvalidTxnState, "the request has a transactional id, but the batch isn't transactional")
	errPlainTopic = errcode.Refuse(kerr.InvalidRecord, "the topic takes no transactions, because it was created without %s=true", records.RecordsSetting)
	errTwoIDs     = errcode.Refuse(kerr.InvalidRecord, "all batches of a transactional request must have the same producer and epoch")
)

// transaction is what one request knows of its producer's transaction.
type transaction struct {
	id string
	// ahead has the request's topics, as far as they were in the connection's buffer when it began. The first question covers them
	// all. A large request is read batch by batch, so each of its later topics costs another question.
	ahead []string
	// producer is that of the first batch.
	producer *ledger.Identity
	// topics belong to the transaction with this number.
	topics []string
	number uint64
	// err is the ledger's last refusal, and refusedTopic the topic that it concerns. That is empty if it concerns all.
	err          error
	refusedTopic string
}

// isSafeWhenLate reports whether a batch may be stored although its client could have given it up (see wire.Pauses). That
// of a transaction could join the next one, unless each has an epoch of its own.
func (p *produceRequest) isSafeWhenLate(a *pendingAppend) bool {
	return a.isIdempotent && (p.transaction == nil || p.Version >= firstWithImplicitAdd)
}

// number gives a transactional batch the number of its transaction, and leaves any other as it is.
func (p *produceRequest) number(a *pendingAppend, t *cluster.Topic, header *kmsg.RecordBatch, raw []byte) error {
	tx, hasFlag := p.transaction, header.Attributes&records.TransactionalFlag != 0
	switch {
	case tx == nil && !hasFlag:
		return nil
	case tx == nil:
		return errNoID
	case !hasFlag:
		return errNoFlag
	case !t.HasRecords:
		return errPlainTopic
	case tx.producer == nil:
		tx.producer = &ledger.Identity{Producer: header.ProducerID, Epoch: int32(header.ProducerEpoch)}
	case tx.producer.Producer != header.ProducerID || tx.producer.Epoch != int32(header.ProducerEpoch):
		return errTwoIDs
	}
	if err := p.CheckFresh(p.isSafeWhenLate(a)); err != nil {
		return err
	}
	if err := p.join(t.Name); err != nil {
		return err
	}
	// The number replaces whatever the client has sent as the first offset, also in case the batch is compressed again.
	a.transaction, header.FirstOffset = tx.number, int64(tx.number)
	binary.BigEndian.PutUint64(raw, tx.number)
	return nil
}

// join makes sure that a topic belongs to the request's transaction.
func (p *produceRequest) join(topic string) error {
	tx := p.transaction
	switch {
	case slices.Contains(tx.topics, topic):
		return nil
	case tx.err != nil && (tx.refusedTopic == "" || tx.refusedTopic == topic):
		return tx.err
	}
	ctx, cancel := context.WithTimeout(p.WithArrival(p.Awake), p.timeout)
	defer cancel()
	others := slices.DeleteFunc(tx.ahead, func(name string) bool { return name == topic || !p.mayJoin(name) })
	tx.ahead = nil
	err := p.askLedger(ctx, append(others, topic))
	if concernsTopic(err) && len(others) > 0 { // the refusal may be meant for another topic
		err = p.askLedger(ctx, []string{topic})
	}
	tx.err, tx.refusedTopic = p.FromLedger(err), ""
	if concernsTopic(err) {
		tx.refusedTopic = topic
	}
	return tx.err
}

func concernsTopic(err error) bool {
	return errors.Is(err, ledger.WrongState) || errors.Is(err, ledger.TooLarge)
}

// mayJoin is for a topic whose batches haven't been checked yet.
func (p *produceRequest) mayJoin(topic string) bool {
	return p.Principal.Role.MayProduce(topic) && p.Brokers.Current().State.Topic(topic).GetTracked()
}

func (p *produceRequest) askLedger(ctx context.Context, topics []string) error {
	tx := p.transaction
	isNewer := p.Version >= firstWithImplicitAdd
	number, err := p.Ledger.Join(ctx, &ledger.Join{Id: tx.id, Identity: tx.producer, MayAdd: isNewer, KeepsEpoch: !isNewer, Topics: topics})
	switch {
	case err != nil:
		return err
	case tx.number != 0 && tx.number != number: // the transaction has ended while the request was being read
		return ledger.WrongState
	}
	tx.number, tx.topics = number, append(tx.topics, topics...)
	return nil
}

// peekTopics returns the names in the beginning of a request's list of topics, which may end anywhere.
func peekTopics(list []byte, isFlexible bool) (names []string) {
	r := kbin.Reader{Src: list}
	name, count, batch, skipTags := r.String, r.ArrayLen, r.NullableBytes, func() {}
	if isFlexible {
		name, count, batch = r.CompactString, r.CompactArrayLen, r.CompactNullableBytes
		skipTags = func() {
			for left := r.Uvarint(); left > 0 && r.Ok(); left-- {
				r.Uvarint()
				r.Span(int(r.Uvarint()))
			}
		}
	}
	for len(names) < maxTopicsAhead {
		topic, partitions := name(), count()
		if !r.Ok() || partitions <= 0 {
			break
		}
		names = append(names, topic)
		for ; partitions > 0 && r.Ok(); partitions-- {
			r.Int32()
			batch()
			skipTags()
		}
		skipTags()
	}
	return names
}

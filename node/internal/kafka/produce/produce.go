// Package produce turns producers' batches into appends to logs, in order, and only once if the producer is idempotent.
package produce

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/clock"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	// maxEntries limits the topics and partitions of a Produce request. entryCost is the memory for the answer of one.
	maxEntries, entryCost = 1 << 14, 256
	// callCost is the memory of a pipelined request's goroutine.
	callCost = 4 << 10

	minProduceTimeout, maxProduceTimeout = time.Second, 30 * time.Second
)

// Handlers answers the requests of producers.
type Handlers struct {
	// Lifetime ends when the server is closed.
	Lifetime context.Context
	clock.Clock
	Brokers *cluster.Brokers
	Topics  *cluster.Topics
	Logs    *topiclog.Client
	Ledger  ledger.Client
	Meters  *meters.Meters
	// Tokens may be nil.
	Tokens *access.Tokens
	// Batches is the memory for batches whose appends haven't ended.
	Batches   *budget.Pool
	Unpackers records.Unpackers
	// Readers has a turn for each read of a log that runs on this node. Fetch shares it.
	Readers *fairshare.Turns
}

// produceRequest is one Produce request. It is read from the connection one batch at a time, and each batch is on its way to the
// log before the next is read. So a request needs memory for only one compressed batch, and batches keep their order.
type produceRequest struct {
	*Handlers
	*wire.Call
	pipeline *pipeline
	acks     int16
	timeout  time.Duration
	// refusal applies to all partitions, unless it is nil.
	refusal error
	// entriesLeft is the number of topics and partitions for whose answers memory is claimed.
	entries, entriesLeft int
	// transaction is nil unless the request has a transactional id.
	transaction *transaction

	response *kmsg.ProduceResponse
	receipts []receipt
}

// A receipt says where the outcome of a partition's batch will be found.
type receipt struct {
	answer *kmsg.ProduceResponseTopicPartition
	append *pendingAppend
	// recordsBefore is the number of records in the append that belong to earlier batches.
	recordsBefore int
	// wantsTime means that the answer names the leader's time.
	wantsTime bool
}

// NewReader returns the handler for the Produce requests of one connection. It serves versions 0 to 12.
//
// Kafka appends one batch to each partition that the broker leads. It answers once the leader has the batch (acks=1), once the
// in-sync set has it (acks=-1), or never (acks=0). It recognizes an idempotent producer's repeats by their sequences (KIP-98).
//
// We differ in these points:
//   - Any node takes any partition, and passes the batch on to the leader.
//   - acks=1 waits as long as acks=-1.
//   - A batch whose predecessor is missing first gets NOT_ENOUGH_REPLICAS, even if its producer is unknown (stranded.go).
//   - A repeat is compared with the stored records (repeats.go).
//   - A batch may have about 4 MiB as it is sent, 16 MiB without compression, and about a million records.
//   - The batches of a transaction get its number from the ledger (transactions.go).
//   - The formats from before Kafka 0.11 are refused, and the response doesn't name the log's start offset.
func (h *Handlers) NewReader() wire.StreamReader {
	ofConnection := &pipeline{}
	return func(c *wire.Call, f *wire.Frame) (func() kmsg.Response, error) {
		p := &produceRequest{Handlers: h, Call: c, pipeline: ofConnection, response: &kmsg.ProduceResponse{Version: c.Version}}
		return p.read(f)
	}
}

func (p *produceRequest) read(f *wire.Frame) (answer func() kmsg.Response, _ error) {
	p.entriesLeft = min(2*(f.Left/records.BatchHeaderBytes)+8, maxEntries) // each batch may have a topic of its own
	buffer := buffers.Cost(min(f.Left, records.MaxBatchBytes))
	f.Fail(p.ClaimRequest(callCost + buffer + p.entriesLeft*entryCost))
	p.readOptions(f)

	topics := p.count(f)
	if p.transaction != nil && topics > 1 {
		p.transaction.ahead = peekTopics(f.Peek(), p.response.IsFlexible())
	}
	p.response.Topics = make([]kmsg.ProduceResponseTopic, topics)
	for i := 0; i < topics && f.Err == nil; i++ {
		t := &p.response.Topics[i]
		t.Topic = f.String()
		t.Partitions = make([]kmsg.ProduceResponseTopicPartition, p.count(f))
		if i == topics-1 {
			p.shrink(buffer)
		}
		p.readTopic(f, t)
		f.SkipTags()
	}
	f.Skip(f.Left)
	if f.Err != nil {
		return nil, f.Err
	}
	p.shrink(0)
	return p.answer, nil
}

// shrink gives back the memory that was claimed for entries which the request turns out to lack.
func (p *produceRequest) shrink(buffer int) {
	p.RequestMemory.Set(min(p.RequestMemory.Bytes, callCost+buffer+p.entries*entryCost))
}

func (p *produceRequest) readOptions(f *wire.Frame) {
	if p.Version >= 3 {
		if id := f.StringUpTo(ledger.MaxIDBytes + 1); id != "" {
			p.transaction = &transaction{id: id}
		}
	}
	p.acks = f.Int16()
	// The answer should come before the client gives up, because it would then repeat the request on another connection.
	p.timeout = min(max(time.Duration(f.Int32())*time.Millisecond/10*9, minProduceTimeout), maxProduceTimeout)
	switch {
	case p.acks < -1 || p.acks > 1:
		p.refusal = errcode.Refuse(kerr.InvalidRequiredAcks, "acks is %d, want -1, 0 or 1", p.acks)
	case p.acks != 0 && p.IsRedirecting(): // without an answer, the client wouldn't know that it has to try again
		p.refusal = errcode.ErrRedirected
	case p.transaction != nil && f.Err == nil:
		p.refusal = p.CheckTransactionalID(p.transaction.id)
	}
}

func (p *produceRequest) count(f *wire.Frame) int {
	count := f.Length()
	if count > p.entriesLeft {
		f.Fail(wire.Violate(meters.TooLarge, "Produce has topics or partitions without batches, or more than %d in all", maxEntries))
		return 0
	}
	p.entries += count
	p.entriesLeft -= count
	return count
}

func (p *produceRequest) readTopic(f *wire.Frame, t *kmsg.ProduceResponseTopic) {
	lookup := cluster.Lookup{Topics: p.Topics, Name: t.Topic, Err: p.refusal}
	if lookup.Err == nil && f.Err == nil {
		lookup.Err = p.CheckProduce(t.Topic)
	}
	for i := range t.Partitions {
		if f.Err == nil {
			p.readPartition(f, &lookup, &t.Partitions[i])
			f.SkipTags()
		}
	}
}

func (p *produceRequest) readPartition(f *wire.Frame, lookup *cluster.Lookup, answer *kmsg.ProduceResponseTopicPartition) {
	answer.Default()
	answer.Partition = f.Int32()
	answer.BaseOffset = -1
	size := f.Length()
	if f.Err != nil {
		return
	}
	info, err := lookup.Find(p.Ctx, answer.Partition)
	if err != nil {
		f.Skip(size)
		setProduceError(answer, err)
		return
	}
	a := p.readBatch(f, info, answer.Partition, size)
	ctx := p.Lifetime
	if p.acks != 0 { // otherwise the client has neither given up nor repeated the batch
		f.Fail(p.CheckFresh(p.isSafeWhenLate(a)))
		ctx = p.Awake
	}
	a.err = cmp.Or(f.Err, a.err) // submit gives the memory back
	r := receipt{answer: answer, wantsTime: info.Times.UsesAppendTime}
	r.append, r.recordsBefore = p.pipeline.submit(ctx, p.Handlers, a)
	p.receipts = append(p.receipts, r)
}

// readBatch returns an append that has either records or an error.
func (p *produceRequest) readBatch(f *wire.Frame, t *cluster.Topic, partition int32, size int) *pendingAppend {
	a := &pendingAppend{key: t.Key(partition), timeout: p.timeout}
	if size > records.MaxBatchBytes { // its header still says which batches are its successors
		var b kmsg.RecordBatch
		_ = b.ReadFrom(f.Bytes(records.BatchHeaderBytes)) // it fails only for lack of the records
		f.Skip(size - records.BatchHeaderBytes)
		a.readProducer(&b)
		a.err = records.ErrBatchTooLarge
	} else if raw := f.Batch(size); f.Err == nil {
		a.err = p.fill(a, t, raw)
	}
	switch {
	case errors.Is(a.err, kerr.MessageTooLarge):
		p.Meters.Refused(meters.TooLarge, zap.String("remote", p.Remote()), zap.String("topic", t.Name), zap.Error(a.err))
	case errors.Is(a.err, kerr.InvalidRecord), errors.Is(a.err, kerr.CorruptMessage):
		p.Meters.Refused(meters.Malformed, zap.String("remote", p.Remote()), zap.String("topic", t.Name), zap.Error(a.err))
	}
	return a
}

// fill gives an append the records of a batch, and the memory for them. It takes ownership of raw.
func (p *produceRequest) fill(a *pendingAppend, t *cluster.Topic, raw []byte) error {
	b, err := records.ParseBatch(raw)
	a.readProducer(&b)
	if err != nil {
		return err
	}
	p.Reauthenticate()
	if err := p.CheckProduce(t.Name); err != nil {
		return err
	}
	if err := checkBatchSize(t, len(raw)); err != nil {
		return err
	}
	if p.acks != 0 && p.Topics.IsOffline(p.Brokers.Current(), a.key) { // waiting would hold up the answers for all other partitions
		return errOffline
	}
	if state := p.Topics.OutageOf(a.key); state != "" && p.Batches.IsHalfFull() { // its batches may keep their memory for long
		return errcode.Refuse(kerr.NotEnoughReplicas, "the partition is %s", state)
	}
	if err := p.number(a, t, &b, raw); err != nil {
		return err
	}
	in := intake{Handlers: p.Handlers, ctx: p.Ctx, user: p.Principal.Name, append: a, topic: t, header: &b, raw: raw}
	return in.run()
}

// answer waits for all appends, even if the client wants no answer, so that it can't have more requests open than any other.
func (p *produceRequest) answer() kmsg.Response {
	for _, r := range p.receipts {
		<-r.append.done
		if r.append.err != nil {
			setProduceError(r.answer, r.append.err)
		} else {
			r.answer.BaseOffset = int64(r.append.offset) + int64(r.recordsBefore)
		}
	}
	if p.acks == 0 {
		return nil
	}
	p.addAppendTimes()
	return p.response
}

func setProduceError(answer *kmsg.ProduceResponseTopicPartition, err error) {
	retriable := kerr.NotLeaderForPartition
	if errors.Is(err, partition.ErrBusy) { // the client needn't look for another leader
		retriable = kerr.NotEnoughReplicas
	}
	answer.ErrorCode = errcode.Of(err, retriable)
	answer.ErrorMessage = errcode.Message(err)
}

// checkBatchSize takes the size of a batch as it is sent.
func checkBatchSize(t *cluster.Topic, size int) error {
	switch limit, err := strconv.Atoi(t.Settings[kafkasettings.MaxMessageBytes]); {
	case size > records.MaxBatchBytes:
		return records.ErrBatchTooLarge
	case err == nil && size > limit:
		return errcode.Refuse(kerr.MessageTooLarge, "the batch has %d bytes, and the topic's %s is %d", size, kafkasettings.MaxMessageBytes, limit)
	case err != nil && size > records.DefaultBatchBytes:
		return errcode.Refuse(kerr.MessageTooLarge, "the batch has %d bytes: for more than 1 MiB, set the topic's %s", size, kafkasettings.MaxMessageBytes)
	}
	return nil
}

var errOffline = errcode.Refuse(kerr.NotLeaderForPartition, "the partition has no leader, and no running replica can take over")

package kafka

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	// maxEntries limits the topics and partitions of a Produce request. entryCost is the memory for the answer of one.
	maxEntries, entryCost = 1 << 14, 256
	// callCost is the memory of a pipelined request's goroutine.
	callCost = 4 << 10

	minProduceTimeout, maxProduceTimeout = time.Second, 30 * time.Second
)

// produceHandlers answers the requests of producers.
type produceHandlers struct {
	// lifetime ends when the server is closed.
	lifetime context.Context
	clock
	brokers *brokers
	topics  *topics
	logs    *topiclog.Client
	meters  *meters
	// batches is the memory for batches whose appends haven't ended.
	batches   *pool
	unpackers unpackerPool
	// readers has an element for each read of a log that runs on this node. Fetch shares it.
	readers chan struct{}
}

// initProducerID draws ids at random, because a counter would repeat itself after a restore.
func (h *produceHandlers) initProducerID(c *call, r *kmsg.InitProducerIDRequest, out *kmsg.InitProducerIDResponse) {
	switch {
	case r.TransactionalID != nil:
		out.ErrorCode = codeOf(errTransactions, nil)
	case c.principal.Role == "":
		out.ErrorCode = codeOf(c.forbid(kerr.ClusterAuthorizationFailed, ""), nil)
	default:
		var id [8]byte
		_, _ = rand.Read(id[:]) // it never fails
		out.ProducerID = int64(binary.BigEndian.Uint64(id[:]) >> 1)
	}
}

// production is one Produce request. It is read from the connection one batch at a time, and each batch is on its way to the
// log before the next is read. So a request needs memory for only one compressed batch, and batches keep their order.
type production struct {
	*produceHandlers
	*call
	appends *appends
	acks    int16
	timeout time.Duration
	// refusal applies to all partitions, unless it is nil.
	refusal error
	// entriesLeft is the number of topics and partitions for whose answers memory is claimed.
	entries, entriesLeft int

	response *kmsg.ProduceResponse
	receipts []receipt
}

// A receipt says where the outcome of a partition's batch will be found.
type receipt struct {
	answer *kmsg.ProduceResponseTopicPartition
	append *appending
	// skip is the number of records in the append that belong to earlier batches.
	skip int
	// wantsTime means that the answer names the leader's time.
	wantsTime bool
}

// newReader returns the handler for the Produce requests of one connection.
func (h *produceHandlers) newReader() streamReader {
	ofConnection := &appends{}
	return func(c *call, f *frame) (func() kmsg.Response, error) {
		p := &production{produceHandlers: h, call: c, appends: ofConnection, response: &kmsg.ProduceResponse{Version: c.version}}
		return p.read(f)
	}
}

func (p *production) read(f *frame) (answer func() kmsg.Response, _ error) {
	p.entriesLeft = min(2*(f.left/batchHeaderBytes)+8, maxEntries) // each batch may have a topic of its own
	buffer := bufferCost(min(f.left, maxBatchBytes))
	f.fail(p.claimRequest(callCost + buffer + p.entriesLeft*entryCost))
	p.readOptions(f)

	topics := p.count(f)
	p.response.Topics = make([]kmsg.ProduceResponseTopic, topics)
	for i := 0; i < topics && f.err == nil; i++ {
		t := &p.response.Topics[i]
		t.Topic = f.string()
		t.Partitions = make([]kmsg.ProduceResponseTopicPartition, p.count(f))
		if i == topics-1 {
			p.shrink(buffer)
		}
		p.readTopic(f, t)
		f.skipTags()
	}
	f.skip(f.left)
	if f.err != nil {
		return nil, f.err
	}
	p.shrink(0)
	return p.answer, nil
}

// shrink gives back the memory that was claimed for entries which the request turns out to lack.
func (p *production) shrink(buffer int) {
	p.requestMemory.set(min(p.requestMemory.bytes, callCost+buffer+p.entries*entryCost))
}

func (p *production) readOptions(f *frame) {
	isTransactional := p.version >= 3 && f.string() != ""
	p.acks = f.int16()
	// The answer should come before the client gives up, because it would then repeat the request on another connection.
	p.timeout = min(max(time.Duration(f.int32())*time.Millisecond/10*9, minProduceTimeout), maxProduceTimeout)
	switch {
	case isTransactional:
		p.refusal = errTransactions
	case p.acks < -1 || p.acks > 1:
		p.refusal = refuse(kerr.InvalidRequiredAcks, "acks is %d, want -1, 0 or 1", p.acks)
	case p.acks != 0 && p.isRedirecting(): // without an answer, the client wouldn't know that it has to try again
		p.refusal = errRedirected
	}
}

func (p *production) count(f *frame) int {
	count := f.length()
	if count > p.entriesLeft {
		f.fail(violate(tooLarge, "Produce has topics or partitions without batches, or more than %d in all", maxEntries))
		return 0
	}
	p.entries += count
	p.entriesLeft -= count
	return count
}

func (p *production) readTopic(f *frame, t *kmsg.ProduceResponseTopic) {
	lookup := topicLookup{topics: p.topics, name: t.Topic, err: p.refusal}
	if lookup.err == nil && f.err == nil {
		lookup.err = p.checkProduce(t.Topic)
	}
	for i := range t.Partitions {
		if f.err == nil {
			p.readPartition(f, &lookup, &t.Partitions[i])
			f.skipTags()
		}
	}
}

func (p *production) readPartition(f *frame, lookup *topicLookup, answer *kmsg.ProduceResponseTopicPartition) {
	answer.Default()
	answer.Partition = f.int32()
	answer.BaseOffset = -1
	size := f.length()
	if f.err != nil {
		return
	}
	info, err := lookup.find(p.ctx, answer.Partition)
	if err != nil {
		f.skip(size)
		setProduceError(answer, err)
		return
	}
	a := p.readBatch(f, info, answer.Partition, size)
	ctx := p.lifetime
	if p.acks != 0 { // otherwise the client has neither given up nor repeated the batch
		f.fail(p.checkFresh(a.isIdempotent))
		ctx = p.awake
	}
	a.err = cmp.Or(f.err, a.err) // start gives the memory back
	r := receipt{answer: answer, wantsTime: info.times.usesAppendTime}
	r.append, r.skip = p.appends.start(ctx, p.produceHandlers, a)
	p.receipts = append(p.receipts, r)
}

// readBatch returns an append that has either records or an error.
func (p *production) readBatch(f *frame, t *topicInfo, partition int32, size int) *appending {
	a := &appending{key: t.key(partition), timeout: p.timeout}
	if size > maxBatchBytes { // its header still says which batches are its successors
		var b kmsg.RecordBatch
		_ = b.ReadFrom(f.bytes(batchHeaderBytes)) // it fails only for lack of the records
		f.skip(size - batchHeaderBytes)
		a.identify(&b)
		a.err = errBatchTooLarge
	} else if raw := f.batch(size); f.err == nil {
		a.err = p.fill(a, t, raw)
	}
	switch {
	case errors.Is(a.err, kerr.MessageTooLarge):
		p.meters.refused(tooLarge, zap.String("remote", p.remote()), zap.String("topic", t.name), zap.Error(a.err))
	case errors.Is(a.err, kerr.InvalidRecord), errors.Is(a.err, kerr.CorruptMessage):
		p.meters.refused(malformed, zap.String("remote", p.remote()), zap.String("topic", t.name), zap.Error(a.err))
	}
	return a
}

// fill gives an append the records of a batch, and the memory for them. It takes ownership of raw.
func (p *production) fill(a *appending, t *topicInfo, raw []byte) error {
	b, err := parseBatch(raw)
	a.identify(&b)
	if err != nil {
		return err
	}
	p.reauthenticate()
	if err := p.checkProduce(t.name); err != nil {
		return err
	}
	if err := checkBatchSize(t, len(raw)); err != nil {
		return err
	}
	if p.acks != 0 && p.topics.isOffline(p.brokers.current(), a.key) { // waiting would hold up the answers for all other partitions
		return errOffline
	}
	if state := p.topics.trouble(a.key); state != "" && p.batches.isHalfFull() { // its batches may keep their memory for long
		return refuse(kerr.NotEnoughReplicas, "the partition is %s", state)
	}
	return (&intake{produceHandlers: p.produceHandlers, ctx: p.ctx, append: a, topic: t, header: &b, raw: raw}).run()
}

// answer waits for all appends, even if the client wants no answer, so that it can't have more requests open than any other.
func (p *production) answer() kmsg.Response {
	for _, r := range p.receipts {
		<-r.append.done
		if r.append.err != nil {
			setProduceError(r.answer, r.append.err)
		} else if !r.append.isScattered { // otherwise the client would count wrong offsets from the first
			r.answer.BaseOffset = int64(r.append.offset) + int64(r.skip)
		}
	}
	if p.acks == 0 {
		return nil
	}
	p.addAppendTimes()
	return p.response
}

func setProduceError(answer *kmsg.ProduceResponseTopicPartition, err error) {
	passing := kerr.NotLeaderForPartition
	if errors.Is(err, partition.ErrBusy) { // the client needn't look for another leader
		passing = kerr.NotEnoughReplicas
	}
	answer.ErrorCode = codeOf(err, passing)
	answer.ErrorMessage = messageOf(err)
}

// checkBatchSize takes the size of a batch as it is sent.
func checkBatchSize(t *topicInfo, size int) error {
	switch limit, err := strconv.Atoi(t.settings[kafkasettings.MaxMessageBytes]); {
	case size > maxBatchBytes:
		return errBatchTooLarge
	case err == nil && size > limit:
		return refuse(kerr.MessageTooLarge, "the batch has %d bytes, and the topic's %s is %d", size, kafkasettings.MaxMessageBytes, limit)
	case err != nil && size > defaultBatchBytes:
		return refuse(kerr.MessageTooLarge, "the batch has %d bytes: for more than 1 MiB, set the topic's %s", size, kafkasettings.MaxMessageBytes)
	}
	return nil
}

var errOffline = refuse(kerr.NotLeaderForPartition, "the partition has no leader, and no running replica can take over")

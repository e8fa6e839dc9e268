package produce

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
)

const (
	// largeCost is claimed before a batch of more than 1 MiB is decompressed. It covers the buffer, and whatever a batch
	// that is kept needs.
	largeCost = budget.Batches / 2
	// maxDecodingCost limits the memory for the events of one append. It is enough for 65,536 records with the most
	// bytes, or for about 200,000 tiny ones.
	maxDecodingCost = 24 << 20
)

// An intake checks the records of one batch, and puts them into an append in one of two forms: the batch as it came, or its
// records as events. Either way the batch is one append, so it is stored all or nothing, and its offsets are consecutive.
type intake struct {
	*Handlers
	ctx    context.Context
	user   string
	append *pendingAppend
	topic  *cluster.Topic
	header *kmsg.RecordBatch
	raw    []byte
	// neededBytes is the memory for which the intake has to wait.
	neededBytes int
	// buffer holds the records of a batch that decompresses to more than an unpacker has room for. Otherwise it is nil.
	buffer []byte
}

var errMustWait = errors.New("the batch has to wait for memory")

func (in *intake) codec() kafkabatch.Codec { return kafkabatch.Batch(in.raw).Codec() }

func (in *intake) run() error {
	err := in.withPlain(in.take)
	if errors.Is(err, errMustWait) {
		// Waiting with an unpacker would hold up the small batches of other clients, so the batch is decompressed again afterwards.
		if err := in.awaitMemory(in.neededBytes); err != nil {
			return err
		}
		err = in.withPlain(in.take)
	}
	if errors.Is(err, records.ErrOverflow) {
		return in.takeLarge()
	}
	return err
}

// takeLarge decompresses a batch again, into memory from the pool. Most large batches need far less, and give the rest
// back at once.
func (in *intake) takeLarge() error {
	if err := in.awaitMemory(largeCost); err != nil {
		return err
	}
	in.buffer = buffers.Get(records.MaxLargeBytes + 1)[:records.MaxLargeBytes+1]
	err := in.withPlain(in.take)
	buffers.Put(in.buffer) // it is nil if the append has kept it
	return err
}

func (in *intake) awaitMemory(cost int) error {
	err := in.Batches.Take(in.ctx, cost)
	if err == nil {
		in.append.cost = cost
	}
	return err
}

// withPlain calls use with the records without compression. use must not wait, and may keep the records only if they are in in.buffer or in.raw.
// It gets no unpacker unless the batch or its topic has a codec.
func (in *intake) withPlain(use func(plain []byte, u *records.Unpacker) error) (err error) {
	var u *records.Unpacker
	if in.codec() != kafkabatch.None || in.topic.Codec != kafkabatch.None {
		if u, err = in.Unpackers.Take(in.ctx); err != nil {
			return err
		}
		defer in.Unpackers.Release(u)
	}
	plain := in.header.Records
	if in.codec() != kafkabatch.None {
		plain, err = u.Decompress(in.codec(), plain, in.buffer)
	}
	if err != nil {
		return err
	}
	return use(plain, u)
}

// A plan says in which form a batch goes into its append.
type plan struct {
	records.Summary
	// kept is the batch that consumers will get. If it is nil, the append gets the records as events.
	kept []byte
}

// size returns the most that the log counts for the whole batch.
func (p *plan) size(plainBytes int) int {
	switch {
	case p.kept == nil:
		return p.EventBytes
	case plainBytes > records.MaxPlainBytes:
		return max(p.EventBytes, len(p.kept)+records.KeptOverhead, plainBytes)
	}
	return max(p.EventBytes, len(p.kept)+records.KeptOverhead)
}

// cost returns the memory that the append takes until it has ended.
func (p *plan) cost(plainBytes int) int {
	if p.kept == nil {
		return callCost + buffers.Cost(plainBytes) + p.DecodingCost()
	}
	// The log's client makes a copy, and counts it without compression.
	return callCost + buffers.Cost(len(p.kept)) + p.size(plainBytes)
}

func (in *intake) plan(plain []byte, u *records.Unpacker) (p plan, err error) {
	if p.Summary, err = records.Check(in.header, plain, &in.topic.Rules); err != nil {
		return p, err
	}
	if !in.topic.IsCompacted || p.Tombstones < p.Count { // tombstones are how a compacted log shrinks
		if err := in.checkDisks(); err != nil {
			return p, err
		}
	}
	p.kept, err = in.keptForm(plain, u, p.Summary)
	if err == nil && p.kept == nil && p.DecodingCost() > maxDecodingCost {
		err = errcode.Refuse(kerr.MessageTooLarge, "the batch can't be stored as it came, and its %d records with their "+
			"headers would take %d MiB to encode again, of at most %d: send smaller batches",
			p.Count, p.DecodingCost()>>20+1, maxDecodingCost>>20)
	}
	return p, err
}

// checkDisks leaves the last room of the disks to the users who have lately written least.
func (in *intake) checkDisks() error {
	if len(in.Tokens.HeldBack()) == 0 { // the usual batch needs no look at the metadata
		return nil
	}
	state, key := &in.Brokers.Current().State, in.append.key
	inSync := state.Partition(key.Topic, key.Partition).GetIsr()
	return in.Tokens.CheckDisks(in.user, inSync, int(state.Topic(key.Topic).GetMinIsr()))
}

func (in *intake) take(plain []byte, u *records.Unpacker) error {
	a := in.append
	p, err := in.plan(plain, u)
	if err != nil {
		return err
	}
	cost := p.cost(len(plain))
	if a.cost > 0 {
		in.Batches.Adjust(cost - a.cost)
	} else if !in.Batches.TryTake(cost) {
		in.neededBytes = cost
		return errMustWait
	}
	a.cost, a.recordCount, a.size, a.plainBytes = cost, p.Count, p.size(len(plain)), len(plain)
	in.Tokens.CountStored(in.user, cmp.Or(len(p.kept), p.EventBytes))
	if p.kept == nil {
		a.plain = in.retain(plain)
		a.records = records.Decode(a.plain, p.Summary)
	}
	switch {
	case p.kept != nil:
		a.kept = []kafkabatch.Checked{{Batch: p.kept, EventBytes: a.size}}
		a.buffers = append(a.buffers, p.kept)
	case in.codec() == kafkabatch.None:
		a.buffers = append(a.buffers, in.raw)
	default:
		buffers.Put(in.raw)
	}
	return nil
}

// retain returns the records without compression, in memory that lasts as long as the append.
func (in *intake) retain(plain []byte) []byte {
	switch {
	case in.codec() == kafkabatch.None:
		return plain
	case in.buffer != nil && cap(in.buffer) <= buffers.Cost(len(plain)):
		in.append.buffers, in.buffer = append(in.append.buffers, in.buffer), nil
		return plain
	}
	plain = append(buffers.Get(len(plain)), plain...)
	in.append.buffers = append(in.append.buffers, plain)
	return plain
}

// keptForm returns the batch that consumers will get, or nil if the records have to be stored as events.
func (in *intake) keptForm(plain []byte, u *records.Unpacker, s records.Summary) (_ []byte, err error) {
	limit, isKept := records.MaxPlainBytes, in.topic.KeepsBatches && s.EventBytes <= records.MaxPlainBytes
	if len(plain) > records.MaxPlainBytes {
		// It may fit only with its producer's codec. If the topic keeps no batches, consumers still get it without compression.
		limit, isKept = kafkabatch.MaxStored, in.topic.HasRecords
	}
	if !isKept || !s.IsRegular {
		return nil, nil
	}
	header, kept := *in.header, in.raw
	header.MaxTimestamp = s.Latest // some clients leave that to the broker
	switch wanted := in.topic.Codec; {
	case wanted != kafkabatch.None && wanted != in.codec():
		header.Attributes = header.Attributes&records.TransactionalFlag | int16(wanted)
		header.Records, err = u.Compress(wanted, plain)
		kept = records.SealBatch(&header)
	case in.codec() != kafkabatch.None && !u.IsPortable(in.codec(), header.Records, len(plain)):
		return nil, nil
	case header.MaxTimestamp != in.header.MaxTimestamp:
		kept = records.SealBatch(&header)
	}
	if len(kept)+records.KeptOverhead > limit {
		return nil, err
	}
	return kept, err
}

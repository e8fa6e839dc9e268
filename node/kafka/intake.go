package kafka

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// An intake checks the records of one batch, and puts them into an append in one of three forms: the batch as it came, its
// records as events, or several parts of those (large.go).
type intake struct {
	*production
	append *appending
	topic  *topicInfo
	header *kmsg.RecordBatch
	raw    []byte
	// lacked is the memory for which the intake has to wait.
	lacked int
}

var errMustWait = errors.New("the batch has to wait for memory")

func (in *intake) codec() kafkabatch.Codec { return kafkabatch.Batch(in.raw).Codec() }

func (in *intake) run() error {
	err := in.withPlain(nil, in.take)
	if errors.Is(err, errMustWait) {
		// Waiting with an unpacker would hold up the small batches of other clients, so the batch is decompressed again afterwards.
		if err := in.awaitMemory(in.lacked); err != nil {
			return err
		}
		err = in.withPlain(nil, in.take)
	}
	if errors.Is(err, errBatchTooLarge) && !in.append.isIdempotent {
		return in.takeLarge()
	}
	return err
}

func (in *intake) awaitMemory(cost int) error {
	err := in.batches.take(in.ctx, cost)
	if err == nil {
		in.append.cost = cost
	}
	return err
}

// withPlain calls use with the records without compression. use must not wait, and may keep the records only if they are in buffer.
// It gets no unpacker unless the batch or its topic has a codec.
func (in *intake) withPlain(buffer []byte, use func(plain []byte, u *unpacker) error) (err error) {
	var u *unpacker
	if in.codec() != kafkabatch.None || in.topic.codec != kafkabatch.None {
		select {
		case u = <-in.unpackers:
		case <-in.ctx.Done():
			return in.ctx.Err()
		}
		defer func() { in.unpackers <- u }()
	}
	plain := in.header.Records
	if in.codec() != kafkabatch.None {
		plain, err = u.unpack(in.codec(), plain, buffer)
	} else if len(plain) > maxPlainBytes {
		err = errBatchTooLarge
	}
	if err != nil {
		return err
	}
	return use(plain, u)
}

func (in *intake) take(plain []byte, u *unpacker) error {
	a := in.append
	s, err := checkRecords(in.header, plain, in.topic)
	if err != nil {
		return err
	}
	// eventBytes may be a little too high, so where the batch can't be split, the log's own count decides.
	if s.count > storage.MaxEvents || s.eventBytes > maxPlainBytes && s.count > 1 && !a.isIdempotent {
		return errBatchTooLarge
	}
	a.recordCount, a.size = s.count, s.eventBytes
	kept, err := in.keptForm(plain, u, s)
	if err != nil {
		return err
	}
	cost := callCost + bufferCost(len(plain)) + s.decodingCost()
	if kept != nil {
		a.size = max(s.eventBytes, len(kept)+keptOverhead)
		cost = callCost + bufferCost(len(kept)) + a.size // the log's client makes a copy, and counts it without compression
	}
	if a.cost == 0 {
		if !in.batches.tryTake(cost) {
			in.lacked = cost
			return errMustWait
		}
		a.cost = cost
	}
	switch {
	case kept != nil:
		a.kept = []kafkabatch.Checked{{Batch: kept, EventBytes: a.size}}
		a.buffers = [][]byte{kept}
		return nil
	case in.codec() == kafkabatch.None:
		a.buffers = [][]byte{in.raw}
	default:
		recycle(in.raw)
		plain = append(newBuffer(len(plain)), plain...)
		a.buffers = [][]byte{plain}
	}
	a.records = decodeRecords(plain, s)
	return nil
}

// keptOverhead is the room that the log needs beside a batch.
const keptOverhead = 16

// keptForm returns the batch that consumers will get, or nil if the records have to be stored as events.
func (in *intake) keptForm(plain []byte, u *unpacker, s summary) (_ []byte, err error) {
	if !in.topic.keepsBatches || !s.isRegular || s.eventBytes > maxPlainBytes {
		return nil, nil
	}
	header, kept := *in.header, in.raw
	header.MaxTimestamp = s.latest // some clients leave that to the broker
	switch wanted := in.topic.codec; {
	case wanted != kafkabatch.None && wanted != in.codec():
		header.Attributes = int16(wanted)
		header.Records, err = u.pack(wanted, plain)
		kept = sealBatch(&header)
	case in.codec() != kafkabatch.None && !u.IsPortable(in.codec(), header.Records, len(plain)):
		return nil, nil
	case header.MaxTimestamp != in.header.MaxTimestamp:
		kept = sealBatch(&header)
	}
	if len(kept)+keptOverhead > maxPlainBytes {
		return nil, err
	}
	return kept, err
}

// sealBatch encodes a batch with its length and its checksum.
func sealBatch(b *kmsg.RecordBatch) []byte {
	b.Length = int32(batchHeaderBytes - lengthEnd + len(b.Records))
	raw := b.AppendTo(newBuffer(batchHeaderBytes + len(b.Records)))
	binary.BigEndian.PutUint32(raw[checksumEnd-4:], crc32.Checksum(raw[checksumEnd:], castagnoli))
	return raw
}

// Package kafkatest builds the batches and requests that the tests of several packages need.
package kafkatest

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io"
	"slices"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// Frames encodes requests as a client sends them.
func Frames(requests ...kmsg.Request) (frames []byte) {
	for _, r := range requests {
		frames = append(frames, kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, r, 7)...)
	}
	return frames
}

// ReadAnswer reads the answer to a request.
func ReadAnswer(from io.Reader, request kmsg.Request) (kmsg.Response, error) {
	var size uint32
	if err := binary.Read(from, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	message := make([]byte, size)
	if _, err := io.ReadFull(from, message); err != nil {
		return nil, err
	}
	response := request.ResponseKind()
	header := 4
	if request.IsFlexible() && request.Key() != kmsg.ApiVersions.Int16() {
		header++
	}
	return response, response.ReadFrom(message[header:])
}

// Batch returns a batch with these values, after edit has changed it. edit may be nil.
func Batch(edit func(*kmsg.RecordBatch), values ...string) []byte {
	// The slice must never be copied. A copy of a million events can't be preempted, so the garbage collector stops the whole
	// process for it. The test's nodes would take that for a pause, and drop the next request (see wire.Pauses).
	events := make([]topiclog.Event, len(values))
	for i, value := range values {
		events[i] = topiclog.Event{Data: []byte(value), ProducedAt: time.UnixMilli(1000)}
	}
	return numberAndSeal(edit, events)
}

// BatchOf is Batch for events with keys or headers.
func BatchOf(edit func(*kmsg.RecordBatch), events ...topiclog.Event) []byte {
	return numberAndSeal(edit, slices.Clone(events))
}

func numberAndSeal(edit func(*kmsg.RecordBatch), events []topiclog.Event) []byte {
	for i := range events {
		events[i].Offset = events[0].Offset + uint64(i)
	}
	var b kmsg.RecordBatch
	if err := b.ReadFrom(records.AppendBatch(nil, events)); err != nil {
		panic(err)
	}
	if edit != nil {
		edit(&b)
	}
	return records.SealBatch(&b)
}

// Produce returns a request with one batch.
func Produce(topic string, partition int32, batch []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}},
	}}
}

// A Packing is records in one compressed form.
type Packing struct {
	Codec  kafkabatch.Codec
	Packed []byte
}

// Packings has each codec, and both forms of those that clients use in two ways.
func Packings(plain []byte) []Packing {
	var zipped, framed, streamed bytes.Buffer
	stream, _ := zstd.NewWriter(&streamed, zstd.WithWindowSize(8<<20))
	for _, w := range []interface {
		Write([]byte) (int, error)
		Close() error
	}{gzip.NewWriter(&zipped), lz4.NewWriter(&framed), stream} {
		_, _ = w.Write(plain) // writing to memory never fails
		_ = w.Close()
	}
	return []Packing{
		{kafkabatch.Gzip, zipped.Bytes()}, {kafkabatch.LZ4, framed.Bytes()},
		{kafkabatch.Snappy, snappy.Encode(nil, plain)}, {kafkabatch.Snappy, xerial.Encode(nil, plain)},
		{kafkabatch.Zstd, streamed.Bytes()}, {kafkabatch.Zstd, stream.EncodeAll(plain, nil)},
	}
}

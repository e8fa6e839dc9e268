// Package logpb has the messages of package topiclog that travel between nodes.
package logpb

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// The reasons of failures that another attempt would meet again.
const (
	// ReasonOwnStorage means that a backup has asked for a log that isn't in the library's files.
	ReasonOwnStorage = "own_storage"
	// ReasonDamaged means that the only complete copy is damaged.
	ReasonDamaged = "damaged"
	// ReasonForgotten means that a repeat has come too late to be recognized.
	ReasonForgotten = "forgotten"
	// ReasonOutOfSequence and ReasonUnknownWriter refuse an append that names the sequence it must follow.
	ReasonOutOfSequence, ReasonUnknownWriter = "out_of_sequence", "unknown_writer"
)

// MaxPark is how long a leader lets a Read wait at the end of the log, before it answers without events. A reader
// can ask for up to LongPark.
const MaxPark, LongPark = 10 * time.Second, 30 * time.Second

// MaxBody is the largest size of a batch's events together with their lengths, which take at most three bytes on average.
// MaxOrdinaryBody is that of a batch that isn't large; see [Batch.IsLarge].
const (
	MaxBody         = kafkabatch.MaxEventBytes + 3*kafkabatch.MaxRecords
	MaxOrdinaryBody = storage.MaxBytes + 3*storage.MaxEvents
)

// MaxPage is the most that a reader can ask for at once.
const MaxPage = 6 << 20

// minCompressed is the size below which compression saves too little to be worth a try.
const minCompressed = 256

var scratch = sync.Pool{New: func() any { return new([]byte) }}

// MarkOf returns a position as a message.
func MarkOf(p topic.Position) *Mark { return &Mark{Epoch: p.Epoch, Offset: p.Offset} }

// Position returns the zero position for nil.
func (x *Mark) Position() topic.Position {
	return topic.Position{Epoch: x.GetEpoch(), Offset: x.GetOffset()}
}

// Position returns the zero position for nil.
func (x *Place) Position() topic.Position { return x.GetMark().Position() }

// Offsets returns the range of the events that are missing. It is empty if the gap has cost only the beginning of an epoch.
func (x *Gap) Offsets() (from, to uint64) {
	return x.GetFrom().Position().Offset, x.GetTo().Position().Offset
}

// Pack copies a batch into a message.
func Pack(b *storage.Batch) *Batch {
	return &Batch{Epoch: b.Epoch, Offset: b.Offset, Time: b.Time, Writer: b.Writer, Sequence: b.Sequence, Count: uint32(len(b.Events)), Events: AppendEvents(nil, b.Events...)}
}

// AppendEvents adds events to the body of a batch.
func AppendEvents(body []byte, events ...[]byte) []byte {
	size := 0
	for _, event := range events {
		size += 3 + len(event)
	}
	body = slices.Grow(body, size)
	for _, event := range events {
		body = append(binary.AppendUvarint(body, uint64(len(event))), event...)
	}
	return body
}

// Encode returns a batch with a copy of some events, which is compressed if that is wanted and saves an eighth.
func Encode(events [][]byte, compress bool) *Batch {
	return Build(len(events), compress, func(body []byte) []byte { return AppendEvents(body, events...) })
}

// Build is [Encode] for events that fill appends to an empty body, each after its length.
func Build(count int, compress bool, fill func(body []byte) []byte) *Batch {
	b := &Batch{Count: uint32(count)}
	if !compress {
		b.Events = fill(nil)
		return b
	}
	buffer := scratch.Get().(*[]byte)
	defer scratch.Put(buffer)
	*buffer = fill((*buffer)[:0])
	b.Events = *buffer
	b.Compress()
	if !b.Compressed {
		b.Events = slices.Clone(b.Events)
	}
	return b
}

// Compress gives a plain batch a compressed body in new memory, if that saves an eighth.
func (x *Batch) Compress() {
	buffer := scratch.Get().(*[]byte)
	defer scratch.Put(buffer)
	if shrink(buffer, x.Events) {
		if number, err := x.TransactionNumber(); err == nil {
			x.Transaction = &number
		}
		x.Events, x.Compressed = slices.Clone(*buffer), true
	}
}

// shrink compresses some bytes into a buffer, and reports whether that was worth it.
func shrink(buffer *[]byte, plain []byte) bool {
	if len(plain) < minCompressed {
		return false
	}
	*buffer = s2.EncodeSnappy((*buffer)[:cap(*buffer)], plain)
	return len(*buffer) <= len(plain)/8*7
}

// Weight is the size of the body without compression. All limits of memory count it, because a reader or an app's
// own storage unpacks the events.
func (x *Batch) Weight() int {
	if !x.GetCompressed() {
		return len(x.GetEvents())
	}
	size, _ := s2.DecodedLen(x.Events) // 0 if it is malformed
	return max(size, len(x.Events))
}

// HasManyEvents reports whether the batch has more than [storage.MaxEvents]. Releases up to 0.12 take it for damage.
func (x *Batch) HasManyEvents() bool { return x.GetCount() > storage.MaxEvents }

// IsLarge reports whether the events exceed [storage.MaxBytes] or [storage.MaxEvents]. Only Kafka's clients write such
// batches. An app's own storage is promised none, and releases up to 0.11 take them for damage.
func (x *Batch) IsLarge() bool {
	// The weight includes one to three bytes for the length of each event. [WrapKafka] always counts three.
	switch weight, count := x.Weight(), int(x.GetCount()); {
	case x.HasManyEvents():
		return true
	case weight-count <= storage.MaxBytes:
		return false
	case weight-3*count > storage.MaxBytes:
		return true
	case x.IsKafka():
		return false
	}
	total := 0
	_ = x.Visit(func(event []byte) { total += len(event) }) // a malformed batch fails later, when it is read
	return total > storage.MaxBytes
}

var errMalformed = errors.New("the events of a batch are malformed, or exceed its limits")

// plain returns the body without compression, in buffer if that is needed and large enough.
func (x *Batch) plain(buffer []byte) ([]byte, error) {
	if x.Weight() > MaxBody || x.GetCount() > kafkabatch.MaxRecords || int(x.GetCount()) > x.Weight() {
		return nil, errMalformed
	}
	if !x.GetCompressed() {
		return x.GetEvents(), nil
	}
	if x.IsKafka() {
		return x.translateKafka(buffer)
	}
	body, err := s2.Decode(buffer, x.Events)
	if err != nil {
		return nil, errMalformed
	}
	return body, nil
}

// split checks a plain body, and fills events and calls visit unless they are nil.
func split(body []byte, count uint32, events [][]byte, visit func(event []byte)) error {
	total := 0
	for i := range count {
		length, n := binary.Uvarint(body)
		// A padded length would give a batch different sizes in the two versions of the files.
		if n <= 0 || length > uint64(len(body)-n) || n > 1 && body[n-1] == 0 {
			return errMalformed
		}
		end := n + int(length)
		if events != nil {
			events[i] = body[n:end:end]
		}
		if visit != nil {
			visit(body[n:end])
		}
		body, total = body[end:], total+int(length)
	}
	if len(body) > 0 || total > kafkabatch.MaxEventBytes {
		return errMalformed
	}
	return nil
}

// Check returns the error that Unpack would, without keeping any memory.
func (x *Batch) Check() error { return x.Visit(nil) }

// Visit is Check, and also calls a function with each event, which must not keep it.
func (x *Batch) Visit(visit func(event []byte)) error {
	buffer := scratch.Get().(*[]byte)
	defer scratch.Put(buffer)
	body, err := x.plain((*buffer)[:cap(*buffer)])
	if err != nil {
		return err
	}
	if x.GetCompressed() {
		*buffer = body
	}
	return split(body, x.GetCount(), nil, visit)
}

// Unpack returns the batch. Unless it is compressed, its events share the message's memory.
func (x *Batch) Unpack() (storage.Batch, error) { return x.UnpackInto(nil) }

// UnpackInto is Unpack, and decompresses into a buffer that it adds to memory, which may be nil.
func (x *Batch) UnpackInto(memory *buffers.Set) (storage.Batch, error) {
	b := storage.Batch{Epoch: x.GetEpoch(), Offset: x.GetOffset(), Time: x.GetTime(), Writer: x.GetWriter(), Sequence: x.GetSequence()}
	var buffer []byte
	if x.GetCompressed() && x.Weight() <= MaxBody {
		buffer = memory.Get(x.Weight())
	}
	body, err := x.plain(buffer)
	if err != nil {
		return b, err
	}
	if x.GetCount() > 0 {
		b.Events = make([][]byte, x.Count)
	}
	return b, split(body, x.GetCount(), b.Events, nil)
}

// Begin returns the position before the batch's first event.
func (x *Batch) Begin() topic.Position {
	return topic.Position{Epoch: x.GetEpoch(), Offset: x.GetOffset()}
}

// End returns the position of a log that ends with this batch.
func (x *Batch) End() topic.Position {
	return topic.Position{Epoch: x.GetEpoch(), Offset: x.GetOffset() + uint64(x.GetCount())}
}

// IgnoreDeadLetterLogging keeps users' events out of protoactor's log.
func (*Frame) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps users' events out of protoactor's log.
func (*Request) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps users' events out of protoactor's log.
func (*Answer) IgnoreDeadLetterLogging() {}

// WireSize estimates what a batch takes of a link.
func (x *Batch) WireSize() int { return len(x.Events) + 48 }

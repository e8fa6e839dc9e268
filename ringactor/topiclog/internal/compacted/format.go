// Package compacted has the format of a compacted log, and shows such a log as its readers see it.
//
// No file of a log is ever rewritten. Package cleaner appends an opening, and then carriers with all earlier records that
// survive. Together they are a base, and the opening's offset is its horizon. The cleaner then trims the log to the horizon.
// A [View] serves the offsets below the horizon from the carriers, and hides the cleaner's events. DESIGN.md has the reasons.
package compacted

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/record"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Kind is the first byte of a hidden event. No record begins with any of these.
//
// Stored format: the numbers of [Hidden.fields] follow as varints, and in a carrier the records of [Hidden.Add] follow them.
// In version 2, an opening may go on with an [Extension], and a closing with a [Checkpoint]. Version 1 ignores both, and
// still reads the right records. Any other layout needs another kind.
type Kind byte

const (
	// Opening begins a base.
	Opening Kind = 0xc0 + iota
	// Carrier contains all survivors from one offset up to another.
	Carrier
	// Closing says by its time when the log was trimmed to a base, unless it only carries a checkpoint.
	Closing
	// Waiver says that an operator has given up the missing carriers of a base.
	Waiver
)

const (
	// CarrierBytes is the usual size of a carrier. A larger record gets a carrier of its own.
	CarrierBytes = 256 << 10
	// MaxRecord leaves room for the numbers of that carrier.
	MaxRecord = storage.MaxBytes - 256
	// An opening remembers up to MaxEpochs and MaxLosses.
	MaxEpochs, MaxLosses = 1024, 256
)

// Hidden is an event that readers don't see. It is always alone in its batch.
type Hidden struct {
	Kind Kind
	// Epoch is the only one whose leader stores the event. In another, the log's history might not be the one that it describes.
	Epoch uint64
	// The last record before the offset At ends at Visible. That spares readers a search through all carriers.
	At, Visible uint64
	// Horizon names the base. It is 0 in an opening, which doesn't know its offset yet.
	Horizon uint64

	// Past is set in an opening.
	Past
	// Checkpoint may be set in a closing.
	Checkpoint *Checkpoint

	// A carrier has Count records, and covers the offsets from From up to Reach.Offset.
	From, Count uint64
	Reach       Reach
	records     []byte
	// last is the record against which the next one is encoded.
	last Record
}

// Past is what a base remembers of the log that it has replaced.
type Past struct {
	// No key occurs twice below DedupedBelow. Below PreviouslyDedupedBelow, that has been so for readers since
	// PreviouslyDedupedMs. Together they tell when a tombstone may go; ../cleaner/pass.go has an example.
	DedupedBelow, PreviouslyDedupedBelow uint64
	PreviouslyDedupedMs                  int64
	// Ends has the end of the last record of each epoch that has any. It can judge the cursors from the epoch EndsSince on.
	Ends      []topic.Position
	EndsSince uint64
	// Losses are sorted, and don't overlap.
	Losses []Loss
	Extension
}

// Extension is the part of an opening that came with version 2. It is stored only if it isn't the zero value.
type Extension struct {
	// Floor is where the log starts for readers. A retention or a trim has removed all records below it. It never falls
	// from one base to the next, and never passes the end of the last record.
	Floor uint64
	// Retention is the one that the topic had when the floor was chosen.
	Retention Retention
	// Codec is Kafka's number for the compression that a producer has last used, or 0.
	Codec uint64
}

// Retention has the limits of a topic with the policy compact,delete. A field that is 0 sets no limit.
type Retention struct{ MaxAgeMs, MaxBytes int64 }

// Loss is a range of offsets whose records an operator has given up.
type Loss struct {
	From, To  uint64
	NoticedMs int64
}

// Reach sums up a base through one of its carriers. Its fields never fall, so the carriers can be searched by any of them.
type Reach struct {
	Offset uint64
	// TimeMs is the highest time of the leaders, and ProducedMs that of the producers.
	TimeMs, ProducedMs int64
}

var noReach = Reach{TimeMs: math.MinInt64, ProducedMs: math.MinInt64}

// Record is an encoded record with its original place in the log.
type Record struct {
	Offset, Epoch uint64
	TimeMs        int64
	Data          []byte
}

// codec writes or reads varints, so that one list of fields serves both directions.
type codec struct {
	data              []byte
	isReading, failed bool
}

func (c *codec) unsigned(fields ...*uint64) {
	for _, field := range fields {
		if !c.isReading {
			c.data = binary.AppendUvarint(c.data, *field)
			continue
		}
		value, size := binary.Uvarint(c.data)
		*field = value
		c.failed = c.failed || size <= 0
		c.data = c.data[max(size, 0):]
	}
}

func (c *codec) signed(field *int64) {
	zigzag := uint64(*field<<1) ^ uint64(*field>>63)
	c.unsigned(&zigzag)
	if c.isReading {
		*field = int64(zigzag>>1) ^ -int64(zigzag&1)
	}
}

func (h *Hidden) fields(c *codec) {
	c.unsigned(&h.Epoch, &h.At, &h.Visible, &h.Horizon)
	switch h.Kind {
	case Opening:
		h.Past.fields(c)
	case Closing:
		if c.isReading && len(c.data) > 0 {
			h.Checkpoint = new(Checkpoint)
		}
		if h.Checkpoint != nil {
			h.Checkpoint.fields(c)
		}
	case Carrier:
		c.unsigned(&h.From, &h.Count, &h.Reach.Offset)
		c.signed(&h.Reach.TimeMs)
		c.signed(&h.Reach.ProducedMs)
	}
}

func (p *Past) fields(c *codec) {
	ends, losses := uint64(len(p.Ends)), uint64(len(p.Losses))
	c.unsigned(&p.DedupedBelow, &p.PreviouslyDedupedBelow, &p.EndsSince, &ends, &losses)
	c.signed(&p.PreviouslyDedupedMs)
	if ends > MaxEpochs || losses > MaxLosses {
		c.failed = true
		return
	}
	if c.isReading {
		p.Ends = make([]topic.Position, ends)
		p.Losses = make([]Loss, losses)
	}
	for i := range p.Ends {
		c.unsigned(&p.Ends[i].Epoch, &p.Ends[i].Offset)
	}
	for i := range p.Losses {
		c.unsigned(&p.Losses[i].From, &p.Losses[i].To)
		c.signed(&p.Losses[i].NoticedMs)
	}
	if c.isReading && len(c.data) > 0 || p.Extension != (Extension{}) {
		c.unsigned(&p.Floor, &p.Codec)
		c.signed(&p.Retention.MaxAgeMs)
		c.signed(&p.Retention.MaxBytes)
	}
}

// Encode returns the event.
func (h *Hidden) Encode() []byte {
	c := codec{data: []byte{byte(h.Kind)}}
	h.fields(&c)
	return append(c.data, h.records...)
}

// Parse returns nil unless an event is hidden. A carrier shares its memory.
func Parse(event []byte) *Hidden {
	if len(event) == 0 || Kind(event[0]) < Opening || Kind(event[0]) > Waiver {
		return nil
	}
	h, c := &Hidden{Kind: Kind(event[0])}, codec{data: event[1:], isReading: true}
	h.fields(&c)
	if c.failed || h.Visible > h.At || h.Floor > h.At || h.From > h.Reach.Offset || h.Reach.Offset > h.Horizon {
		return nil
	}
	if h.Kind == Carrier {
		h.records = c.data
	}
	return h
}

func hiddenIn(b *logpb.Batch) *Hidden {
	if b.Count != 1 || b.IsKafka() {
		return nil
	}
	plain, err := b.Unpack()
	if err != nil { // the caller then reads it as a record, and reports the error
		return nil
	}
	return Parse(plain.Events[0])
}

// FirstCarrier returns the empty first carrier of a base.
func FirstCarrier(horizon uint64) *Hidden {
	return &Hidden{Kind: Carrier, Horizon: horizon, Reach: noReach}
}

// NextCarrier returns the empty carrier after this one, and takes over its memory.
func (h *Hidden) NextCarrier() *Hidden {
	return &Hidden{Kind: Carrier, Horizon: h.Horizon, From: h.Reach.Offset, Reach: h.Reach, records: h.records[:0]}
}

// Size returns the bytes of a carrier's records.
func (h *Hidden) Size() int { return len(h.records) }

// Add copies a record into a carrier. Its offset, epoch and time are stored as differences from the previous record.
func (h *Hidden) Add(r Record) {
	h.records = binary.AppendUvarint(h.records, r.Offset-h.Reach.Offset)
	h.records = binary.AppendUvarint(h.records, r.Epoch-h.last.Epoch)
	h.records = binary.AppendVarint(h.records, r.TimeMs-h.last.TimeMs)
	h.records = logpb.AppendEvents(h.records, r.Data)
	produced, ok := record.TimeOf(r.Data)
	if !ok {
		produced = r.TimeMs
	}
	h.Reach = Reach{r.Offset + 1, max(h.Reach.TimeMs, r.TimeMs), max(h.Reach.ProducedMs, produced)}
	h.Count++
	h.last = r
}

var errMalformed = errors.New("a carrier of compacted records is malformed")

// Records returns all records of a carrier.
func (h *Hidden) Records() ([]Record, error) {
	const leastBytes = 4
	all := make([]Record, 0, min(h.Count, uint64(len(h.records)/leastBytes)))
	c := codec{data: h.records, isReading: true}
	var r Record
	for next := h.From; len(c.data) > 0; next = r.Offset + 1 {
		var skipped, epochs, size uint64
		var laterMs int64
		c.unsigned(&skipped, &epochs)
		c.signed(&laterMs)
		c.unsigned(&size)
		if c.failed || size > uint64(len(c.data)) || skipped >= h.Reach.Offset-next {
			return nil, errMalformed
		}
		r = Record{next + skipped, r.Epoch + epochs, r.TimeMs + laterMs, c.data[:size:size]}
		all = append(all, r)
		c.data = c.data[size:]
	}
	if uint64(len(all)) != h.Count {
		return nil, errMalformed
	}
	return all, nil
}

// CheckRecord returns nil if a compacted topic can store a record.
func CheckRecord(hasKey bool, size int) *partition.Failed {
	switch {
	case !hasKey:
		return &partition.Failed{Code: partition.CodeInvalid, Message: "the topic is compacted, so each record needs a key"}
	case size > MaxRecord:
		return &partition.Failed{Code: partition.CodeTooLarge, Message: fmt.Sprintf("a record has %d bytes, and a compacted topic takes at most %d", size, MaxRecord)}
	}
	return nil
}

// CheckBatch returns no refusal if the leader of an epoch may store a batch.
func CheckBatch(b *logpb.Batch, epoch uint64) (isHidden bool, refusal *partition.Failed) {
	if b.IsKafka() && b.Weight() <= MaxRecord { // the node that took it from its producer has checked the keys
		return false, nil
	}
	err := b.Visit(func(event []byte) {
		if h := Parse(event); h != nil && b.Count == 1 {
			isHidden = true
			if h.Epoch != epoch {
				refusal = &partition.Failed{Code: partition.CodeInvalid, Message: "its leader has changed since the log was read"}
			}
		} else if refusal == nil {
			key, _ := record.KeyOf(event)
			refusal = CheckRecord(key != nil, len(event))
		}
	})
	if err != nil {
		return false, &partition.Failed{Code: partition.CodeInvalid, Message: err.Error()}
	}
	return isHidden, refusal
}

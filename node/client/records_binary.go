package client

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// binaryRecords is the media type of [RecordPage.AppendBinary]. A client asks for it, and a node that doesn't know it answers with JSON.
const binaryRecords = "application/vnd.rivven.records.v1"

// The flags of an encoded record.
const (
	flagTombstone = 1 << iota
	flagCut
	flagProducedAt
)

// The forms of an encoded key or value. They are the two lowest bits of its length.
const (
	formNull = iota
	formText
	formBytes
	formBits = 2
)

// minRecordBytes is the size of an encoded record without content, and minHeaderBytes that of a header.
const minRecordBytes, minHeaderBytes = 10, 2

// MediaType returns the type of [RecordPage.AppendBinary].
func (*RecordPage) MediaType() string { return binaryRecords }

// AppendBinary encodes the page in the form in which nodes send it to this package, because JSON would take most of the time of a long read.
// It has the page without its records as JSON, and then the records as varints and bytes.
func (p *RecordPage) AppendBinary(b []byte) ([]byte, error) {
	rest := *p
	rest.Records = nil
	head, err := json.Marshal(&rest)
	if err != nil {
		return nil, err
	}
	b = appendPart(b, formText, head)
	b = binary.AppendUvarint(b, uint64(len(p.Records)))
	for i := range p.Records {
		b = appendRecord(b, &p.Records[i])
	}
	return b, nil
}

func appendRecord(b []byte, r *Record) []byte {
	var flags byte
	if r.Tombstone {
		flags |= flagTombstone
	}
	if r.Cut {
		flags |= flagCut
	}
	if !r.ProducedAt.IsZero() {
		flags |= flagProducedAt
	}
	b = append(b, flags)
	b = binary.AppendUvarint(b, uint64(r.Partition))
	b = binary.AppendUvarint(b, r.Offset)
	b = appendTime(b, r.Time)
	if flags&flagProducedAt != 0 {
		b = appendTime(b, r.ProducedAt)
	}
	b = binary.AppendUvarint(b, uint64(r.ValueSize))
	b = appendPart(b, formText, r.Transaction)
	b = appendKeyValue(b, &r.KeyValue)
	b = binary.AppendUvarint(b, uint64(len(r.Headers)))
	for i := range r.Headers {
		b = appendKeyValue(b, &r.Headers[i])
	}
	return b
}

func appendTime(b []byte, t time.Time) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, uint64(t.Unix())), uint64(t.Nanosecond()))
}

func appendKeyValue(b []byte, kv *KeyValue) []byte {
	return appendTextOrBytes(appendTextOrBytes(b, kv.Key, kv.KeyBase64), kv.Value, kv.ValueBase64)
}

func appendTextOrBytes(b []byte, text *string, data []byte) []byte {
	switch {
	case text != nil:
		return appendPart(b, formText, *text)
	case data != nil:
		return appendPart(b, formBytes, data)
	}
	return append(b, formNull)
}

func appendPart[T ~string | ~[]byte](b []byte, form uint64, part T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(part))<<formBits|form), part...)
}

var errMalformedPage = errors.New("a page of records is malformed")

// UnmarshalBinary is the inverse of [RecordPage.AppendBinary]. The texts of all records share one copy of the data.
func (p *RecordPage) UnmarshalBinary(data []byte) error {
	d := pageDecoder{data: data, text: string(data)}
	_, head := d.part()
	*p = RecordPage{}
	if err := json.Unmarshal([]byte(head), p); err != nil {
		return fmt.Errorf("%w: %w", errMalformedPage, err)
	}
	p.Records = make([]Record, d.count(minRecordBytes))
	d.texts = make([]string, 0, 2*len(p.Records))
	for i := range p.Records {
		d.record(&p.Records[i])
	}
	if d.hasFailed || d.at < len(data) {
		return errMalformedPage
	}
	return nil
}

// pageDecoder returns zeros once it has failed.
type pageDecoder struct {
	data      []byte
	text      string // the same bytes
	at        int
	hasFailed bool
	// texts is what the records point to, so that they need no allocations of their own.
	texts []string
}

func (d *pageDecoder) fail() {
	d.hasFailed = true
	d.at = len(d.data)
}

func (d *pageDecoder) number() uint64 {
	n, size := binary.Uvarint(d.data[d.at:])
	if size <= 0 {
		d.fail()
		return 0
	}
	d.at += size
	return n
}

// count refuses more items than the rest of the data can contain.
func (d *pageDecoder) count(itemBytes int) uint64 {
	n := d.number()
	if n > uint64((len(d.data)-d.at)/itemBytes) {
		d.fail()
		return 0
	}
	return n
}

func (d *pageDecoder) part() (form uint64, _ string) {
	n := d.number()
	form, size := n&(1<<formBits-1), n>>formBits
	if form > formBytes || size > uint64(len(d.data)-d.at) {
		d.fail()
		return formNull, ""
	}
	d.at += int(size)
	return form, d.text[d.at-int(size) : d.at]
}

func (d *pageDecoder) textOrBytes() (*string, []byte) {
	switch form, part := d.part(); form {
	case formText:
		d.texts = append(d.texts, part)
		return &d.texts[len(d.texts)-1], nil
	case formBytes:
		return nil, append([]byte{}, part...)
	}
	return nil, nil
}

func (d *pageDecoder) keyValue(kv *KeyValue) {
	kv.Key, kv.KeyBase64 = d.textOrBytes()
	kv.Value, kv.ValueBase64 = d.textOrBytes()
}

func (d *pageDecoder) time() time.Time {
	seconds := int64(d.number())
	return time.Unix(seconds, int64(d.number())).UTC()
}

func (d *pageDecoder) record(r *Record) {
	flags := d.number()
	r.Tombstone = flags&flagTombstone != 0
	r.Cut = flags&flagCut != 0
	r.Partition = uint32(d.number())
	r.Offset = d.number()
	r.Time = d.time()
	if flags&flagProducedAt != 0 {
		r.ProducedAt = d.time()
	}
	r.ValueSize = int(d.number())
	_, fate := d.part()
	r.Transaction = RecordFate(fate)
	d.keyValue(&r.KeyValue)
	if count := d.count(minHeaderBytes); count > 0 {
		r.Headers = make([]KeyValue, count)
	}
	for i := range r.Headers {
		d.keyValue(&r.Headers[i])
	}
}

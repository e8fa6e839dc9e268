package wire

import (
	"net"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
)

// Fetched batches go from the buffers into which the log was read to the socket, with writev. kmsg would copy them, so
// this file encodes the response to Fetch itself. Here the second partition has two large batches:
//
//	encoded   header, partition 0 and its small batch, partition 1, offset │ offset │ partition 2
//	spliced                                                          batch ┘  batch ┘
//
// TLS copies all that it encrypts, and would make a short record at the end of each piece. So there all is encoded.

// MinSpliced is the size below which copying a piece is cheaper than another element in writev.
const MinSpliced = 4 << 10

// Pieces are the record batches of one partition, one piece after the other.
type Pieces [][]byte

// Size returns the number of their bytes.
func (p Pieces) Size() (bytes int) {
	for _, piece := range p {
		bytes += len(piece)
	}
	return bytes
}

// Capacity returns the memory that they take, if each is a whole buffer.
func (p Pieces) Capacity() (bytes int) {
	for _, piece := range p {
		bytes += cap(piece)
	}
	return bytes
}

// A message is an answer, with the pieces that were left out of its encoding.
type message struct {
	encoded []byte
	splices []splice
}

// A splice is a piece that belongs before the encoded byte at an index.
type splice struct {
	at    int
	piece []byte
}

// pieces returns the whole message in order.
func (m *message) pieces() Pieces {
	all, from := make(Pieces, 0, 2*len(m.splices)+1), 0
	for _, s := range m.splices {
		if from < s.at {
			all = append(all, m.encoded[from:s.at])
		}
		all, from = append(all, s.piece), s.at
	}
	if from < len(m.encoded) {
		all = append(all, m.encoded[from:])
	}
	return all
}

// HasWritev reports whether large pieces of Records reach the client without a copy.
func (c *Call) HasWritev() bool {
	_, isPlain := c.conn.socket.(*net.TCPConn)
	return isPlain
}

// encode returns the answer to the call. Its first four bytes are left for the size.
func (c *Call) encode(response kmsg.Response) message {
	e := fetchEncoder{records: c.Records, isFlexible: c.isFlexible, splicesPieces: c.HasWritev()}
	e.encoded = kbin.AppendInt32(buffers.Get(max(c.AnswerSize-e.splicedBytes(), 256))[:4], c.correlation)
	e.endStruct()
	if fetch, isFetch := response.(*kmsg.FetchResponse); isFetch {
		e.addResponse(fetch)
	} else {
		e.encoded = response.AppendTo(e.encoded)
	}
	return e.message
}

// fetchEncoder encodes the versions 4 to 12 of the response to Fetch. It leaves out what we never send: aborted
// transactions and tagged fields.
type fetchEncoder struct {
	message
	records                   map[*kmsg.FetchResponseTopicPartition]Pieces
	isFlexible, splicesPieces bool
}

func (e *fetchEncoder) isSpliced(piece []byte) bool {
	return e.splicesPieces && len(piece) >= MinSpliced
}

func (e *fetchEncoder) splicedBytes() (bytes int) {
	for _, pieces := range e.records {
		for _, piece := range pieces {
			if e.isSpliced(piece) {
				bytes += len(piece)
			}
		}
	}
	return bytes
}

func (e *fetchEncoder) addResponse(r *kmsg.FetchResponse) {
	e.encoded = kbin.AppendInt32(e.encoded, r.ThrottleMillis)
	if r.Version >= 7 {
		e.encoded = kbin.AppendInt16(e.encoded, r.ErrorCode)
		e.encoded = kbin.AppendInt32(e.encoded, r.SessionID)
	}
	e.addLength(len(r.Topics))
	for _, t := range r.Topics {
		if e.isFlexible {
			e.encoded = kbin.AppendCompactString(e.encoded, t.Topic)
		} else {
			e.encoded = kbin.AppendString(e.encoded, t.Topic)
		}
		e.addLength(len(t.Partitions))
		for i := range t.Partitions {
			e.addPartition(&t.Partitions[i], r.Version)
		}
		e.endStruct()
	}
	e.endStruct()
}

func (e *fetchEncoder) addPartition(p *kmsg.FetchResponseTopicPartition, version int16) {
	const null = -1
	e.encoded = kbin.AppendInt32(e.encoded, p.Partition)
	e.encoded = kbin.AppendInt16(e.encoded, p.ErrorCode)
	e.encoded = kbin.AppendInt64(e.encoded, p.HighWatermark)
	e.encoded = kbin.AppendInt64(e.encoded, p.LastStableOffset)
	if version >= 5 {
		e.encoded = kbin.AppendInt64(e.encoded, p.LogStartOffset)
	}
	e.addLength(null) // the aborted transactions
	if version >= 11 {
		e.encoded = kbin.AppendInt32(e.encoded, p.PreferredReadReplica)
	}
	pieces := e.records[p]
	e.addLength(pieces.Size()) // never null, which some clients can't read
	for _, piece := range pieces {
		if e.isSpliced(piece) {
			e.splices = append(e.splices, splice{len(e.encoded), piece})
		} else {
			e.encoded = append(e.encoded, piece...)
		}
	}
	e.endStruct()
}

// addLength begins an array, or a field of bytes.
func (e *fetchEncoder) addLength(length int) {
	if e.isFlexible {
		e.encoded = kbin.AppendCompactArrayLen(e.encoded, length)
	} else {
		e.encoded = kbin.AppendArrayLen(e.encoded, length)
	}
}

// endStruct says that there are no tagged fields.
func (e *fetchEncoder) endStruct() {
	if e.isFlexible {
		e.encoded = append(e.encoded, 0)
	}
}

// cut removes up to so many bytes from the front, and returns them.
func (p *Pieces) cut(bytes int) (front net.Buffers) {
	for len(*p) > 0 && bytes > 0 {
		first := (*p)[0]
		if len(first) > bytes {
			(*p)[0] = first[bytes:]
			return append(front, first[:bytes])
		}
		front = append(front, first)
		bytes -= len(first)
		*p = (*p)[1:]
	}
	return front
}

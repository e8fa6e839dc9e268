package protocol

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"unicode/utf8"
)

// A Request and the name of its message's type are many times larger than a small message. So a send to an ordinary
// actor carries the sends after it that have the same type, in its field further_sends. Each consists of these four
// uvarints, followed by its key and its message:
//
//	its number minus that of the Request
//	its age in microseconds
//	the length of its key, or 0 for the key of the Request
//	the length of its message

// MaxFurtherSend is the size of the largest message for which [Request.AddSend] pays, because it copies the message.
const MaxFurtherSend = 512

var errMalformedSend = errors.New("a further send of a request is malformed")

// FurtherSend is a message without a sender, headers or a trace.
type FurtherSend struct {
	Number uint64
	AgeUs  uint32
	Key    string
	Value  []byte // the encoded message
}

// AddSend appends a send, which has a key and a higher number than the request.
func (x *Request) AddSend(s FurtherSend) {
	if s.Key == x.Key {
		s.Key = ""
	}
	b := binary.AppendUvarint(x.FurtherSends, s.Number-x.Number)
	b = binary.AppendUvarint(b, uint64(s.AgeUs))
	b = binary.AppendUvarint(b, uint64(len(s.Key)))
	b = binary.AppendUvarint(b, uint64(len(s.Value)))
	b = append(b, s.Key...)
	x.FurtherSends = append(b, s.Value...) //nolint:gocritic // b is that field
}

// EachSend calls visit for each further send, up to the first that is malformed. The sends share no memory with each
// other, so one that waits for long doesn't keep the others in memory.
func (x *Request) EachSend(visit func(FurtherSend)) error {
	for rest := x.GetFurtherSends(); len(rest) > 0; {
		var head [4]uint64
		for i := range head {
			value, size := binary.Uvarint(rest)
			if size <= 0 {
				return errMalformedSend
			}
			head[i], rest = value, rest[size:]
		}
		number, age, keyBytes, valueBytes := x.Number+head[0], head[1], head[2], head[3]
		left := uint64(len(rest))
		if number <= x.Number || age > math.MaxUint32 || keyBytes > left || valueBytes > left-keyBytes {
			return errMalformedSend
		}
		key := x.Key
		if keyBytes > 0 {
			key = string(rest[:keyBytes])
			if !utf8.ValidString(key) {
				return errMalformedSend
			}
		}
		rest = rest[keyBytes:]
		visit(FurtherSend{Number: number, AgeUs: uint32(age), Key: key, Value: bytes.Clone(rest[:valueBytes])})
		rest = rest[valueBytes:]
	}
	return nil
}

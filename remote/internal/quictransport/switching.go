package quictransport

import (
	"encoding/binary"
	"io"
	"time"
)

// A switching stream is a QUIC stream whose bytes may take a TCP connection for a while. No byte is lost, repeated or reordered at a
// change, so the frames and tables of names above it don't notice one, even in the middle of a frame.
//
// The QUIC stream carries records that say where the next bytes are. The receiver acknowledges on the TCP connection how many bytes it
// has read from it, and the sender keeps the others. For example:
//
//	QUIC: data "ab", toTCP 1                                 toQUIC 1, data "def", data "g"
//	TCP:                     "cdef" is sent, "cde" arrives
//	                         1 byte is acknowledged
//
// The sender gives TCP up, and sends again from the first byte that it doesn't know to have arrived. The receiver has read three bytes
// from TCP, so it skips two, and gets "abcdefg". A stream always begins and ends on QUIC.

// switchingFlag is added to the class in the first byte of a switching stream. It is part of the wire format, as the records are.
const switchingFlag = 0x80

type recordKind uint8

const (
	recordData   recordKind = 1 // the value is the number of bytes that follow
	recordToTCP  recordKind = 2 // the value is the attempt whose connection has the next bytes
	recordToQUIC recordKind = 3 // the value is how many bytes of that connection are not sent again
)

// record is a byte for its kind, and eight for its value.
type record struct {
	kind  recordKind
	value uint64
}

const recordBytes = 9

func (r record) appendTo(b []byte) []byte {
	return binary.BigEndian.AppendUint64(append(b, byte(r.kind)), r.value)
}

func readRecord(from io.Reader) (record, error) {
	var b [recordBytes]byte
	_, err := io.ReadFull(from, b[:])
	return record{recordKind(b[0]), binary.BigEndian.Uint64(b[1:])}, err
}

const (
	// The receiver acknowledges as soon as it has read ackBytes more, and fewer bytes after ackDelay. An acknowledgement is the count of all
	// bytes so far, in eight bytes.
	ackDelay = 100 * time.Millisecond
	// ackRepeat is how often an idle connection repeats its acknowledgement, so that all streams notice a silent path at the same time.
	// Otherwise a request, its replication and their answers would each wait for TCPSilence in turn.
	ackRepeat = 500 * time.Millisecond
	// TCPSilence is how long the sender waits for an acknowledgement, on top of silentRoundTrips round trips of QUIC.
	TCPSilence       = 2 * time.Second
	silentRoundTrips = 4
)

// notify wakes the goroutine that waits on a channel with room for one element.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

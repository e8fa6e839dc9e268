package records

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"math"

	"github.com/hupe1980/rivven-cluster/node/client"
)

const (
	cursorVersion = 2
	topicIDBytes  = 16
	// unknownRank comes before the ranks of all records, so a partition that has it is read first.
	unknownRank = math.MinInt64
)

// cursor is all that a read remembers from one page to the next.
type cursor struct {
	topicID    string
	isBackward bool
	// partitions is how many the topic had when the read last looked, or 0 if the read is limited to one of them.
	partitions uint32
	// total counts the offsets that the read covers, with those that it has passed.
	total uint64
	// span is the number of offsets in the next window of a backward read. The partitions of a topic are alike, so
	// they share it.
	span  uint64
	parts []part
}

// part is what is left to read of one partition.
type part struct {
	partition uint32
	from, to  uint64
	// epoch is the leader epoch at the place where the read stands, which is from, or to in a backward read. With it the
	// log can tell that an accepted loss has given earlier offsets to other records. It is 0 if unknown.
	epoch uint64
	// rank is the lowest that any of the remaining records can have.
	rank int64
	// waitsFor is what keeps a forward read from going on in this partition.
	waitsFor obstacle
	// fault is why the partition hasn't answered during this request. It isn't encoded.
	fault error
}

func (p *part) remaining() uint64 { return p.to - p.from }

func (c *cursor) remaining() (offsets uint64) {
	for i := range c.parts {
		offsets += c.parts[i].remaining()
	}
	return offsets
}

// rankOf turns the time of a record into a number that rises in the direction of the read.
func (c *cursor) rankOf(millis int64) int64 {
	if c.isBackward {
		return -millis
	}
	return millis
}

// next returns the part that may have the next record, or nil if all are read.
func (c *cursor) next() (first *part) {
	for i := range c.parts {
		if p := &c.parts[i]; p.remaining() > 0 && (first == nil || p.rank < first.rank) {
			first = p
		}
	}
	return first
}

// newer returns a cursor that goes forward from where a backward one stands.
func (c *cursor) newer() *cursor {
	out := &cursor{topicID: c.topicID, partitions: c.partitions}
	for _, p := range c.parts {
		turned := part{partition: p.partition, from: p.to, to: p.to, epoch: p.epoch, rank: unknownRank}
		out.parts = append(out.parts, turned)
	}
	return out
}

// encode writes the version, the direction and the topic's id, and then varints.
func (c *cursor) encode() string {
	b := []byte{cursorVersion, 0}
	if c.isBackward {
		b[1] = 1
	}
	b, _ = hex.AppendDecode(b, []byte(c.topicID)) // the id comes from the metadata
	b = binary.AppendUvarint(b, uint64(c.partitions))
	b = binary.AppendUvarint(b, c.total)
	b = binary.AppendUvarint(b, c.span)
	for _, p := range c.parts {
		b = binary.AppendUvarint(b, uint64(p.partition))
		b = binary.AppendUvarint(b, p.from)
		b = binary.AppendUvarint(b, p.remaining())
		b = binary.AppendUvarint(b, uint64(p.rank))
		b = binary.AppendUvarint(b, p.epoch)
		b = binary.AppendUvarint(b, uint64(p.waitsFor))
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

var errBadCursor = &client.Error{
	Code:    client.CodeInvalid,
	Message: "the cursor is malformed: want the field next, newer or replay of an earlier page",
}

// parseCursor accepts only partitions that a topic has, and each of them once.
func parseCursor(text string, t Topic) (*cursor, error) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) < 2+topicIDBytes || b[0] != cursorVersion || b[1] > 1 {
		return nil, errBadCursor
	}
	c := &cursor{isBackward: b[1] == 1, topicID: hex.EncodeToString(b[2 : 2+topicIDBytes])}
	if c.topicID != t.ID {
		return nil, fail(client.CodeRefused,
			"the cursor belongs to another topic, such as a deleted one with the name %q: begin again", t.Name)
	}
	b = b[2+topicIDBytes:]
	isValid := true
	number := func(most uint64) uint64 {
		n, size := binary.Uvarint(b)
		if size <= 0 || n > most {
			isValid = false
			return 0
		}
		b = b[size:]
		return n
	}
	c.partitions = uint32(number(uint64(t.Partitions)))
	c.total = number(math.MaxUint64)
	c.span = number(maxSpan)
	for isValid && len(b) > 0 {
		p := part{partition: uint32(number(uint64(t.Partitions) - 1))}
		p.from = number(math.MaxInt64)
		p.to = p.from + number(math.MaxInt64)
		p.rank = int64(number(math.MaxUint64))
		p.epoch = number(math.MaxUint64)
		p.waitsFor = obstacle(number(uint64(lastObstacle)))
		isRepeated := len(c.parts) > 0 && p.partition <= c.parts[len(c.parts)-1].partition
		if isRepeated || c.partitions != 0 && p.partition >= c.partitions {
			return nil, errBadCursor
		}
		c.parts = append(c.parts, p)
	}
	if !isValid || len(c.parts) == 0 {
		return nil, errBadCursor
	}
	return c, nil
}

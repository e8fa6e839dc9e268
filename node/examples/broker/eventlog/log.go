package eventlog

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"path"
	"slices"
	"sort"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// The stored format. A file begins with the magic and the replica's id, so the id is lost whenever the data is.
// Each record follows a frame: its length, a checksum of that length, and a checksum of the record.
const (
	magic      = "events1\n"
	headerSize = 16
	frameSize  = 12
	nameFormat = "%32s-%d.log"
)

// readSize is the most that is read at a time. The largest record fits.
const readSize = MaxAppend + 1024

// sectorSize is the least that a disk writes at a time.
const sectorSize = 512

var errDamaged = errors.New("a record is damaged")

func fileName(k topic.Key) string {
	return k.Topic + "/" + fmt.Sprintf(nameFormat, k.TopicID, k.Partition)
}

func parseFileName(name string) (k topic.Key, ok bool) {
	k.Topic = path.Dir(name)
	_, err := fmt.Sscanf(path.Base(name), nameFormat, &k.TopicID, &k.Partition)
	return k, err == nil && fileName(k) == name
}

func encode(data []byte, r *Record) []byte {
	body, _ := proto.Marshal(r) // numbers and bytes can't fail
	data = binary.BigEndian.AppendUint32(data, uint32(len(body)))
	data = binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(data[len(data)-4:]))
	data = binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(body))
	return append(data, body...)
}

// decode returns the records before the first one that is incomplete or damaged. Only damage is an error.
func decode(data []byte) (records []*Record, err error) {
	for len(data) >= frameSize {
		length := binary.BigEndian.Uint32(data)
		if crc32.ChecksumIEEE(data[:4]) != binary.BigEndian.Uint32(data[4:]) || length > readSize-frameSize {
			return records, errDamaged
		}
		if len(data) < frameSize+int(length) {
			break
		}
		r, body := &Record{}, data[frameSize:frameSize+length]
		if crc32.ChecksumIEEE(body) != binary.BigEndian.Uint32(data[8:]) || proto.Unmarshal(body, r) != nil || proto.Size(r) != len(body) {
			return records, errDamaged
		}
		records, data = append(records, r), data[frameSize+length:]
	}
	return records, nil
}

func markOf(p topic.Position) *Mark { return &Mark{Epoch: p.Epoch, Offset: p.Offset} }

func (x *Mark) position() topic.Position {
	return topic.Position{Epoch: x.GetEpoch(), Offset: x.GetOffset()}
}

type file struct {
	disk Disk
	name string
}

// log is the file of one replica. Its methods block, and those that change it return once it is synced.
// After an error it must be opened again.
type log struct {
	file
	id    topic.ID
	index []entry // one for the header, and one for each record
	// origins has the records that have one. Followers know them too, so the next leader recognizes a repeat.
	origins map[origin]span
}

// origin is an Origin as a key. The zero value stands for none.
type origin struct {
	writer, sequence uint64
	set              bool
}

func originOf(r *Record) origin {
	return origin{r.Origin.GetWriter(), r.Origin.GetSequence(), r.Origin != nil}
}

// span is the offset of a record's first event, and the offset after its last.
type span struct{ first, end uint64 }

func spanOf(r *Record) span {
	return span{r.End.GetOffset() - uint64(len(r.Events)), r.End.GetOffset()}
}

func (l *log) remember(r *Record) {
	if r.Origin != nil {
		l.origins[originOf(r)] = spanOf(r)
	}
}

type entry struct {
	end  topic.Position
	size int64 // of the file up to here
}

func newLog(disk Disk, name string) *log {
	return &log{file: file{disk, name}, index: []entry{{size: headerSize}}, origins: map[origin]span{}}
}

func (l *log) last() entry { return l.index[len(l.index)-1] }

func (l *log) addToIndex(records []*Record) {
	for _, r := range records {
		l.index = append(l.index, entry{r.End.position(), l.last().size + frameSize + int64(proto.Size(r))})
		l.remember(r)
	}
}

// open reads or creates the file. An incomplete last record was never synced, and is simply cut off, as are zeros at the
// end. A damaged record may have been acknowledged, so what precedes it becomes a new replica, which has to catch up.
func (l *log) open(ctx context.Context, newID topic.ID) (damaged bool, err error) {
	header, err := l.disk.Read(ctx, l.name, 0, headerSize)
	switch {
	case unlessMissing(err) != nil:
		return false, err
	case len(header) < headerSize:
		if err := l.disk.Create(ctx, l.name); err != nil {
			return false, err
		}
		return false, l.setID(ctx, newID)
	case string(header[:len(magic)]) != magic:
		if zeros, _, err := l.trailingZeros(ctx, 0); err != nil {
			return false, err
		} else if zeros == 0 { // its creation was never synced
			return false, l.setID(ctx, newID)
		}
		return false, fmt.Errorf("%s begins with %q, want %q: move it away to get a new replica", l.name, header[:len(magic)], magic)
	}
	l.id = topic.ID(binary.BigEndian.Uint64(header[len(magic):]))
	if err = l.scan(ctx); errors.Is(err, errDamaged) {
		err = l.checkTorn(ctx)
	}
	if damaged = errors.Is(err, errDamaged); damaged {
		err = l.setID(ctx, newID)
	}
	if err != nil {
		return damaged, err
	}
	return damaged, l.truncate(ctx, l.last().end) // also syncs what a killed process has left in the page cache
}

func (l *log) scan(ctx context.Context) error {
	for {
		data, err := l.disk.Read(ctx, l.name, l.last().size, readSize)
		if err != nil {
			return err
		}
		records, err := decode(data)
		l.addToIndex(records)
		if err != nil || len(data) < readSize {
			return err
		}
	}
}

// checkTorn returns errDamaged unless the bad record after the last entry is cut short by zeros, which a power failure
// leaves if only the file's size has reached the disk. They begin before the record, at a sector, or go on after it.
func (l *log) checkTorn(ctx context.Context) error {
	start := l.last().size
	frame, err := l.disk.Read(ctx, l.name, start, frameSize)
	if err != nil {
		return err
	}
	end := start + frameSize
	if len(frame) == frameSize && crc32.ChecksumIEEE(frame[:4]) == binary.BigEndian.Uint32(frame[4:]) {
		end += int64(binary.BigEndian.Uint32(frame))
	}
	zeros, size, err := l.trailingZeros(ctx, start)
	if err != nil || zeros == start || zeros < end && size > end || zeros <= (end-1)/sectorSize*sectorSize {
		return err
	}
	return errDamaged
}

// trailingZeros returns from where on the file has only zeros, not looking before an offset, and its size.
func (l *log) trailingZeros(ctx context.Context, offset int64) (zeros, size int64, _ error) {
	for zeros, size = offset, offset; ; {
		data, err := l.disk.Read(ctx, l.name, size, readSize)
		if n := len(bytes.TrimRight(data, "\x00")); n > 0 {
			zeros = size + int64(n)
		}
		if size += int64(len(data)); err != nil || len(data) < readSize {
			return zeros, size, err
		}
	}
}

func (l *log) setID(ctx context.Context, id topic.ID) error {
	l.id = id
	return l.write(ctx, 0, binary.BigEndian.AppendUint64([]byte(magic), uint64(id)))
}

func (l *log) write(ctx context.Context, offset int64, data []byte) error {
	if err := l.disk.Write(ctx, l.name, offset, data); err != nil {
		return err
	}
	return l.disk.Sync(ctx, l.name)
}

func (l *log) append(ctx context.Context, records ...*Record) error {
	var data []byte
	for _, r := range records {
		data = encode(data, r)
	}
	if err := l.write(ctx, l.last().size, data); err != nil {
		// After a failed sync, Linux may show bytes that no later sync will store.
		return errors.Join(err, l.disk.Truncate(ctx, l.name, l.last().size))
	}
	l.addToIndex(records)
	return nil
}

// find returns the last entry that isn't after a position.
func (l *log) find(p topic.Position) (i int, exact bool) {
	i, exact = slices.BinarySearchFunc(l.index, p, func(e entry, p topic.Position) int {
		return cmp.Or(cmp.Compare(e.end.Epoch, p.Epoch), cmp.Compare(e.end.Offset, p.Offset))
	})
	if !exact {
		i--
	}
	return i, exact
}

// truncate removes the records of later epochs than that of p, and those of its epoch after its offset.
func (l *log) truncate(ctx context.Context, p topic.Position) error {
	i, _ := l.find(p)
	l.index = l.index[:i+1]
	kept := l.last().end.Offset
	maps.DeleteFunc(l.origins, func(_ origin, s span) bool { return s.end > kept })
	if err := l.disk.Truncate(ctx, l.name, l.last().size); err != nil {
		return err
	}
	return l.disk.Sync(ctx, l.name)
}

// readAfter returns the next records after entry i.
func (l *log) readAfter(ctx context.Context, i int) ([]*Record, error) {
	data, err := l.disk.Read(ctx, l.name, l.index[i].size, readSize)
	if err != nil {
		return nil, err
	}
	return decode(data)
}

// fetch returns what a follower needs next. If its log ends in a record that we lack, it learns our latest epoch
// that isn't after its own, and where that epoch ends (Kafka's KIP-101). The follower may in turn lack that
// epoch, so it truncates and asks again until the logs meet (KIP-279).
func (l *log) fetch(ctx context.Context, m *Fetch) (*Fetched, error) {
	i, exact := l.find(m.End.position())
	if !exact {
		return &Fetched{Epoch: m.Epoch, After: m.End, TruncateTo: markOf(l.index[i].end)}, nil
	}
	records, err := l.readAfter(ctx, i)
	return &Fetched{Epoch: m.Epoch, After: m.End, Records: records}, err
}

// events returns the next events from an offset on. None is at or above high, where a record must end.
func (l *log) events(ctx context.Context, from, high uint64) (events [][]byte, err error) {
	records, err := l.readAfter(ctx, sort.Search(len(l.index), func(i int) bool { return l.index[i].end.Offset > from })-1)
	for _, r := range records {
		if end, count := r.End.GetOffset(), uint64(len(r.Events)); end <= high {
			events = append(events, r.Events[count-min(count, end-from):]...)
		}
	}
	return events, err
}

package archive

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
)

// Stored format: the folders, and the version in the name of an object.
const (
	Folder        = "archive/"
	keysFolder    = "keys/"
	markersFolder = "markers/"
	nameVersion   = "v1"
)

const (
	maxLevel = 32
	// maxPart limits a table or an extent, so that a wrong name can't make a node allocate any amount.
	maxPart = 64 << 20
	// UnknownMs is a time that no search may pass over.
	UnknownMs = math.MaxInt64
)

// Position is the end of a batch.
type Position = logcopy.Position

// Span describes consecutive batches of a log. It ends with a batch that has events.
type Span struct {
	From, End Position
	// Bytes is the room that they take on a disk. If it isn't exact, it is too low, so that the retention keeps more.
	Bytes int64
	// NewestMs is their highest time by the leaders' clocks, and ProducedMs by the producers'.
	NewestMs, ProducedMs int64
	// SealedMs is a time at which they all existed. It lets batches expire that a wrong clock has dated in the future.
	SealedMs int64
}

// agesFromMs returns the time from which the age of the newest batch counts.
func (s Span) agesFromMs() int64 { return min(s.NewestMs, s.SealedMs) }

// join returns the span that reaches from s to the end of a later one.
func (s Span) join(later Span) Span {
	return Span{
		From:       s.From,
		End:        later.End,
		Bytes:      s.Bytes + later.Bytes,
		NewestMs:   max(s.NewestMs, later.NewestMs),
		ProducedMs: max(s.ProducedMs, later.ProducedMs),
		SealedMs:   max(s.SealedMs, later.SealedMs),
	}
}

// Object is what the name of a section or a page says.
type Object struct {
	Span
	Owner string
	// Level is 0 for a section. A page lies one level above its entries.
	Level int
	// Size is the length of the whole object, and TableBytes the length of the table at its end. A page is only a table.
	Size, TableBytes int64
	// Key is the id of the key that has sealed it. Token is random, so that no name is used twice.
	Key, Token uint64
}

// name begins with the end offset, so that a listing can start at an offset.
func (o *Object) name() string {
	return fmt.Sprintf("%016x-%s-%x-%x-%x-%x-%x-%x-%x-%x-%x-%x-%x-%x", o.End.Offset, nameVersion, o.Level,
		o.End.Epoch, o.From.Offset, o.From.Epoch, o.Bytes, uint64(o.NewestMs), uint64(o.ProducedMs), uint64(o.SealedMs),
		o.Size, o.TableBytes, o.Key, o.Token)
}

// Path returns the object's name in the bucket.
func (o *Object) Path(log logcopy.Key) string { return FolderOf(o.Owner, log) + o.name() }

// FolderOf returns the folder of the objects that a cluster has written for a log.
func FolderOf(owner string, log logcopy.Key) string {
	return fmt.Sprintf("%s%s/%s/%d/", Folder, owner, log.TopicID, log.Partition)
}

// namesAfter returns what precedes the names of all objects that end after an offset.
func namesAfter(offset uint64) string { return fmt.Sprintf("%016x.", offset) }

func parseObject(owner, name string) (Object, bool) {
	var n [14]uint64
	fields := strings.Split(name, "-")
	if len(fields) != len(n) {
		return Object{}, false
	}
	for i, field := range fields {
		n[i], _ = strconv.ParseUint(field, 16, 64) // after an error, the object doesn't lead back to its name
	}
	o := Object{
		Span: Span{
			From:       Position{Offset: n[4], Epoch: n[5]},
			End:        Position{Offset: n[0], Epoch: n[3]},
			Bytes:      int64(n[6]),
			NewestMs:   int64(n[7]),
			ProducedMs: int64(n[8]),
			SealedMs:   int64(n[9]),
		},
		Owner:      owner,
		Level:      int(min(n[2], maxLevel)),
		Size:       int64(n[10]),
		TableBytes: int64(n[11]),
		Key:        n[12],
		Token:      n[13],
	}
	hasSizes := o.Bytes >= 0 && 0 <= o.TableBytes && o.TableBytes <= min(o.Size, maxPart)
	return o, hasSizes && o.From.Offset < o.End.Offset && isOwnerName(owner) && o.name() == name
}

func isOwnerName(owner string) bool {
	return owner != "" && owner[0] != '.' && !strings.ContainsAny(owner, "/\\ \n")
}

// An Entry of an index or a page stands for the batches of its Span. Those are all of the object's, unless the index has
// since been cut back.
//
// An entry whose object has no token is a bridge: it stands for sections that only a listing can find.
type Entry struct {
	Span
	Object Object
	// IsRelisted means that a listing has found it. It isn't stored.
	IsRelisted bool
}

func entryOf(o Object) Entry { return Entry{Span: o.Span, Object: o} }

func (e *Entry) isBridge() bool  { return e.Object.Token == 0 }
func (e *Entry) isSection() bool { return e.Object.Level == 0 && !e.isBridge() }

// cutAt ends a span early if it reaches beyond a position.
func (s *Span) cutAt(end Position) {
	if s.End.Offset > end.Offset {
		s.End = end
	}
}

// MarshalText returns a stored format: the owner and the name, and then the end and the bytes if those differ.
func (e Entry) MarshalText() ([]byte, error) {
	text := fmt.Appendf(nil, "%s/%s", e.Object.Owner, e.Object.name())
	if e.Span != e.Object.Span {
		text = fmt.Appendf(text, " %x %x %x", e.End.Offset, e.End.Epoch, e.Bytes)
	}
	return text, nil
}

var errBadEntry = errors.New("an entry is malformed")

// UnmarshalText is the inverse of MarshalText.
func (e *Entry) UnmarshalText(text []byte) error {
	path, cut, isCut := strings.Cut(string(text), " ")
	owner, name, _ := strings.Cut(path, "/")
	o, ok := parseObject(owner, name)
	*e = entryOf(o)
	if ok && isCut {
		_, err := fmt.Sscanf(cut, "%x %x %x", &e.End.Offset, &e.End.Epoch, &e.Bytes)
		ok = err == nil && e.Bytes >= 0 && o.From.Offset < e.End.Offset && e.End.Offset <= o.End.Offset
	}
	if !ok {
		return errBadEntry
	}
	return nil
}

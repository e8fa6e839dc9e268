package recovery

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc64"
	"io"
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Reader reads and checks a backup. The backup is known to be intact only after Next has returned io.EOF.
type Reader struct {
	in     *bufio.Reader
	number uint64
	head   Header
	group  *groupData // the group that is being read; nil between groups
	groups int
	seen   map[string]bool
	bytes  uint64
	failed error
	ending endBody

	metadata    metadata.State // empty if the backup has none, or it can't be read
	metadataErr error

	restore *logcopy.Restore // nil if the logs are only checked
	logs    []Log
}

// NewReader reads the header of a backup. The error wraps ErrDamaged or ErrNewerFormat.
func NewReader(in io.Reader) (*Reader, error) {
	r := &Reader{in: bufio.NewReaderSize(in, 64<<10)}
	magic := make([]byte, len(streamMagic))
	if _, err := io.ReadFull(r.in, magic); err != nil || string(magic[:6]) != streamMagic[:6] {
		return nil, fmt.Errorf("%w: it does not start like a backup", ErrDamaged)
	}
	known := slices.AppendSeq([]string{streamMagic, streamMagicWithLogs, streamMagicWithArchives}, maps.Values(earlierMagicsWithLogs))
	if !slices.Contains(known, string(magic)) {
		return nil, fmt.Errorf("%w: backup format %q, this version reads up to %q: use the version that wrote it, or a newer one",
			ErrNewerFormat, magic[6:], streamMagicWithArchives[6:])
	}
	kind, body, err := r.frame()
	if err == nil {
		err = r.expect(kind, frameHeader, body, &r.head)
	}
	wantMagic, wantFormat := r.head.version()
	if earlier := earlierMagicsWithLogs[r.head.Format]; r.head.HasLogs && earlier != "" {
		wantMagic, wantFormat = earlier, r.head.Format
	}
	if err == nil && r.head.Format != wantFormat {
		err = fmt.Errorf("%w: backup format %d, this version reads %d", ErrNewerFormat, r.head.Format, wantFormat)
	}
	if err == nil && string(magic) != wantMagic {
		err = r.damaged("its version doesn't fit its header")
	}
	return r, err
}

// Header returns the header of the backup.
func (r *Reader) Header() Header { return r.head }

// Next returns the next group and a reader of its data. It skips and checks what is left of the previous group's data. At the end of
// an intact backup it returns io.EOF, once it has checked the logs of topics.
func (r *Reader) Next() (*GroupHeader, io.Reader, error) {
	if r.group != nil {
		if _, err := io.Copy(io.Discard, r.group); err != nil {
			return nil, nil, err
		}
	}
	if r.failed != nil {
		return nil, nil, r.failed
	}
	kind, body, err := r.frame()
	if err != nil {
		return nil, nil, err
	}
	if kind == frameLog || kind == frameEnd {
		return nil, nil, r.readLogs(kind, body)
	}
	head := &GroupHeader{}
	if err := r.expect(kind, frameGroup, body, head); err != nil {
		return nil, nil, err
	}
	if head.Group == "" || len(head.Group) > logstore.MaxGroupName || head.Index == 0 || head.Term == 0 {
		return nil, nil, r.damaged("group %.50q at index %d, term %d", head.Group, head.Index, head.Term)
	}
	if r.seen[head.Group] {
		return nil, nil, r.damaged("group %q appears twice", head.Group)
	}
	if r.seen == nil {
		r.seen = make(map[string]bool)
	}
	r.seen[head.Group] = true
	r.group = &groupData{from: r, head: head, sum: crc64.New(dataTable)}
	return head, r.group, nil
}

func (r *Reader) end(body []byte) error {
	var end endBody
	if err := r.expect(frameEnd, frameEnd, body, &end); err != nil {
		return err
	}
	if end.Groups != r.groups || end.Bytes != r.bytes {
		return r.damaged("%d groups with %d bytes instead of %d with %d", r.groups, r.bytes, end.Groups, end.Bytes)
	}
	if _, err := r.in.ReadByte(); err != io.EOF {
		return r.damaged("data follows its end (%v)", err)
	}
	r.ending, r.failed = end, io.EOF
	return io.EOF
}

func (r *Reader) damaged(format string, args ...any) error {
	r.failed = fmt.Errorf("%w: frame %d: %s", ErrDamaged, r.number, fmt.Sprintf(format, args...))
	return r.failed
}

func (r *Reader) frame() (frameKind, []byte, error) {
	head := make([]byte, frameHeaderBytes)
	if _, err := io.ReadFull(r.in, head); err != nil {
		return 0, nil, r.damaged("it is truncated: %v", err)
	}
	kind, size := frameKind(head[0]), binary.LittleEndian.Uint32(head[1:])
	if kind < frameHeader || kind > frameLog || size > kind.maxBytes() {
		return 0, nil, r.damaged("kind %d with %d bytes", kind, size)
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r.in, body); err != nil {
		return 0, nil, r.damaged("it is truncated: %v", err)
	}
	if frameChecksum(r.number, kind, body) != binary.LittleEndian.Uint32(head[5:]) {
		return 0, nil, r.damaged("checksum")
	}
	r.number++
	return kind, body, nil
}

func (r *Reader) expect(kind, want frameKind, body []byte, out any) error {
	if kind != want {
		return r.damaged("kind %d instead of %d", kind, want)
	}
	d := json.NewDecoder(bytes.NewReader(body))
	if err := d.Decode(out); err != nil {
		return r.damaged("%v", err)
	}
	return nil
}

// groupData reads the data frames of one group up to its sum frame.
type groupData struct {
	from *Reader
	head *GroupHeader
	rest []byte
	size uint64
	sum  hash.Hash64
}

func (g *groupData) Read(p []byte) (int, error) {
	for len(g.rest) == 0 {
		if g.from.group != g {
			return 0, io.EOF
		}
		if g.from.failed != nil {
			return 0, g.from.failed
		}
		if err := g.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, g.rest)
	g.rest = g.rest[n:]
	return n, nil
}

func (g *groupData) next() error {
	r := g.from
	kind, body, err := r.frame()
	if err != nil {
		return err
	}
	if kind == frameData {
		if len(body) == 0 || g.size+uint64(len(body)) > g.head.Size {
			return r.damaged("%d bytes of group %q behind %d of %d", len(body), g.head.Group, g.size, g.head.Size)
		}
		g.rest = body
		g.size += uint64(len(body))
		_, _ = g.sum.Write(body)
		return nil
	}
	var sum sumBody
	if err := r.expect(kind, frameSum, body, &sum); err != nil {
		return err
	}
	want := sumBody{Size: g.head.Size, Checksum: g.sum.Sum64()}
	if sum != want || g.size != g.head.Size || g.size > 0 && sum.Checksum != g.head.Checksum {
		return r.damaged("group %q has %d bytes with checksum %016x instead of %d with %016x", g.head.Group, g.size, g.sum.Sum64(), g.head.Size, g.head.Checksum)
	}
	r.groups++
	r.bytes += g.size
	r.group = nil
	return nil
}

// Inspect reads and checks a whole backup, and returns what it contains and what it lacks.
func Inspect(in io.Reader) (*Summary, error) {
	r, err := NewReader(in)
	if err != nil {
		return nil, err
	}
	s := &Summary{Header: r.Header(), Groups: []GroupHeader{}}
	for {
		head, data, err := r.Next()
		if errors.Is(err, io.EOF) {
			s.Bytes, s.Gaps = r.bytes, r.gaps()
			s.Logs = r.logs
			return s, nil
		}
		if err != nil {
			return nil, err
		}
		r.notePartitions(head, data)
		s.Groups = append(s.Groups, *head)
	}
}

package recovery

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc64"
	"io"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
)

// Writer writes a backup. After an error the output is incomplete, and every reader refuses it.
type Writer struct {
	out    io.Writer
	number uint64
	ending *endBody // a pointer, so that Writer stays comparable
}

// NewWriter writes the header. It sets header.Format.
func NewWriter(out io.Writer, head Header) (*Writer, error) {
	w := &Writer{out: out, ending: &endBody{}}
	magic, format := head.version()
	head.Format = format
	head.HasManyRecords = head.HasLogs
	if _, err := io.WriteString(out, magic); err != nil {
		return nil, fmt.Errorf("write the backup: %w", err)
	}
	return w, w.json(frameHeader, head)
}

// Add writes a group's snapshot. It returns an error if the data does not match the size and checksum in ref.
func (w *Writer) Add(ref *logstore.SnapshotRef, data io.Reader) error {
	voters, _, err := members.OfSnapshot(ref)
	if err != nil {
		return err
	}
	head := GroupHeader{Group: ref.Group, Index: ref.Index, Term: ref.Term, Size: ref.Size, Checksum: ref.Checksum, Voters: membersOf(voters)}
	if err := w.json(frameGroup, head); err != nil {
		return err
	}
	sum, size := crc64.New(dataTable), uint64(0)
	buf := make([]byte, max(min(ref.Size, maxFrameBytes), 1))
	for {
		n, err := io.ReadFull(data, buf)
		if n > 0 {
			_, _ = sum.Write(buf[:n])
			size += uint64(n)
			if err := w.frame(frameData, buf[:n]); err != nil {
				return err
			}
		}
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			break
		}
		if err != nil {
			return fmt.Errorf("read the snapshot of group %q at index %d: %w", ref.Group, ref.Index, err)
		}
	}
	if size != ref.Size || size > 0 && sum.Sum64() != ref.Checksum {
		return fmt.Errorf("snapshot of group %q at index %d has %d bytes with checksum %016x instead of %d with %016x",
			ref.Group, ref.Index, size, sum.Sum64(), ref.Size, ref.Checksum)
	}
	w.ending.Groups++
	w.ending.Bytes += size
	return w.json(frameSum, sumBody{Size: size, Checksum: sum.Sum64()})
}

// AddLogData writes the LogData of a node.BackupPart, after all groups. The header must have HasLogs.
func (w *Writer) AddLogData(data []byte) error { return w.frame(frameLog, data) }

// Omit records the groups that a partial backup leaves out, and the nodes that could not be asked
// for their groups. [Inspect] and [Restore] report them in [Gaps].
func (w *Writer) Omit(groups []string, silentNodes []uint64) {
	for _, group := range groups {
		if !isPartition(group) { // the metadata name the others
			w.ending.Omitted = append(w.ending.Omitted, group)
		}
	}
	w.ending.SilentNodes = append(w.ending.SilentNodes, silentNodes...)
}

// Close writes the end frame. It does not close the underlying writer.
func (w *Writer) Close() error { return w.json(frameEnd, w.ending) }

func (w *Writer) json(kind frameKind, body any) error {
	b, err := json.Marshal(body)
	if err != nil {
		return fmt.Errorf("write the backup: %w", err)
	}
	if len(b) > maxJSONBytes {
		return fmt.Errorf("write the backup: a frame has %d bytes, at most %d are allowed", len(b), maxJSONBytes)
	}
	return w.frame(kind, b)
}

func (w *Writer) frame(kind frameKind, body []byte) error {
	head := make([]byte, frameHeaderBytes)
	head[0] = byte(kind)
	binary.LittleEndian.PutUint32(head[1:], uint32(len(body)))
	binary.LittleEndian.PutUint32(head[5:], frameChecksum(w.number, kind, body))
	w.number++
	for _, b := range [][]byte{head, body} {
		if _, err := w.out.Write(b); err != nil {
			return fmt.Errorf("write the backup: %w", err)
		}
	}
	return nil
}

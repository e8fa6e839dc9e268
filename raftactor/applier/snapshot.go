package applier

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// The data of a snapshot is the same in files, transfers and backups: a magic number with the version of the format, the length of the session table,
// the session table, the state machine's own data. Package snapshots adds the head of the file.
const (
	// The magic numbers are part of the stored format. Never change them.
	snapshotMagic    = "RVDATA01"
	oldSnapshotMagic = "rvsnap01" // the same format, as version ed7cc7e wrote it

	sessionTableMax = 1<<31 - 1 // the largest message of Protocol Buffers
)

// snapshotData is the state at one index. It is written while later entries are applied.
type snapshotData struct {
	sessions *wire.SessionTable
	machine  io.WriterTo
}

// table returns a copy of what a snapshot contains beside the state machine's data.
func (a *applier) table() *wire.SessionTable {
	table := a.sessions.encode()
	table.UsedFields = a.used.encode()
	return table
}

// encodePrefix returns all that comes before the state machine's data.
func encodePrefix(sessions *wire.SessionTable) ([]byte, error) {
	table, err := proto.MarshalOptions{Deterministic: true}.Marshal(sessions)
	if err != nil {
		return nil, err
	}
	if len(table) > sessionTableMax { // the log must not be compacted for what can't be read
		return nil, fmt.Errorf("the results in client sessions have %d bytes, want at most %d", len(table), sessionTableMax)
	}
	head := append([]byte(snapshotMagic), binary.BigEndian.AppendUint32(nil, uint32(len(table)))...)
	return append(head, table...), nil
}

func (d *snapshotData) WriteTo(w io.Writer) (int64, error) {
	prefix, err := encodePrefix(d.sessions)
	if err != nil {
		return 0, err
	}
	n, err := w.Write(prefix)
	if err != nil {
		return int64(n), err
	}
	m, err := d.machine.WriteTo(w)
	return int64(n) + m, err
}

func (a *applier) capture(ctx actor.Context) {
	out := &Captured{instance: instance(a.instance), Index: a.index, Term: a.term}
	defer func() {
		if p := recover(); p != nil {
			out.Data, out.Err = nil, fmt.Errorf("Snapshot panicked: %v", p)
			boundary.TestOf(ctx.ActorSystem()).Recovered(boundary.Actor{Kind: "state machine", Key: ctx.Parent().GetId()}, out.Err.Error())
		}
		ctx.Send(ctx.Parent(), out)
	}()
	if m := a.onDisk(); m != nil {
		out.Checkpoint, out.Err = a.prepareCheckpoint(m)
		return
	}
	data, err := a.machine.Snapshot()
	if err != nil {
		out.Err = err
		return
	}
	out.Data = &snapshotData{sessions: a.table(), machine: data}
}

// read restores sessions and state machine from a snapshot's file.
func (a *applier) read(ref *logstore.SnapshotRef) (err error) {
	opened, in, err := checkpoint.OpenSnapshot(a.files, ref)
	if err != nil {
		return checkpoint.Postpone(err)
	}
	defer func() {
		if p := recover(); p != nil {
			err = cmp.Or(shortageIn(p), fmt.Errorf("Restore panicked: %v", p))
		}
		if cerr := in.Close(); err == nil {
			err = cerr
		}
	}()
	if opened.Index != ref.Index {
		return checkpoint.Missing(ref)
	}
	if err := a.readPrefix(in, opened.Size); err != nil {
		return err
	}
	if m := a.onDisk(); m != nil {
		return a.importSnapshot(m, ref, in)
	}
	return a.machine.Restore(in)
}

// readPrefix restores the sessions and the used fields from the start of so many bytes.
func (a *applier) readPrefix(in io.Reader, bytes uint64) error {
	head := make([]byte, len(snapshotMagic)+4)
	if _, err := io.ReadFull(in, head); err != nil {
		return fmt.Errorf("head: %w", err)
	}
	if magic := string(head[:len(snapshotMagic)]); magic != snapshotMagic && magic != oldSnapshotMagic {
		return fmt.Errorf("format %q, this version knows %q", head[:len(snapshotMagic)], snapshotMagic)
	}
	size := binary.BigEndian.Uint32(head[len(snapshotMagic):])
	if size > sessionTableMax || uint64(size) > bytes {
		return fmt.Errorf("session table of %d bytes in a file of %d", size, bytes)
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(in, data); err != nil {
		return fmt.Errorf("session table: %w", err)
	}
	table := &wire.SessionTable{}
	if err := proto.Unmarshal(data, table); err != nil {
		return fmt.Errorf("session table: %w", err)
	}
	a.sessions = decodeSessions(table)
	a.used = decodeUsedFields(table.GetUsedFields())
	if !a.runsApp() {
		return nil
	}
	return a.used.check(protoregistry.GlobalTypes)
}

package backup

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/backups/logretention"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// reader reads one snapshot file. It is an actor of its own, because opening verifies the whole
// file, or writes it from a checkpoint. The open file stays readable when the group replaces it with a newer snapshot.
type reader struct {
	store raftactor.NodeStorage
	logs  *logretention.Logs
	key   transferKey

	rebuilt *rebuilt // nil unless the file is still to be written from it

	ref      *logstore.SnapshotRef
	snapshot []byte        // ref as messages have it
	file     io.ReadCloser // nil for a snapshot without data
	offset   uint64
}

// chunkRead is what a reader sends to its parent. After the last one the transfer ends.
type chunkRead struct {
	key   transferKey
	chunk *Chunk
	last  bool
}

func (r *reader) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *ReadChunk:
		if m.GetLog() != nil {
			ctx.Send(ctx.Parent(), &chunkRead{r.key, readLog(r.store.Reader, m.GetGroup(), m.GetLog()), true})
			return
		}
		data, err := r.read(m)
		if err != nil {
			ctx.Send(ctx.Parent(), &chunkRead{r.key, &Chunk{Error: strings.ToValidUTF8(err.Error(), "?")}, true})
			return
		}
		ctx.Send(ctx.Parent(), &chunkRead{r.key, &Chunk{Snapshot: r.snapshot, Data: data}, m.GetCut() == 0 && r.offset == r.ref.Size})
	case *actor.Stopping, *actor.Restarting:
		r.close()
	}
}

func (r *reader) read(m *ReadChunk) ([]byte, error) {
	_, seeks := r.file.(io.Seeker)
	switch {
	case m.GetBase() || m.GetThrough() != 0:
		if err := r.rebuild(m); err != nil || r.file == nil {
			return nil, err
		}
	case r.file == nil || !bytes.Equal(m.GetSnapshot(), r.snapshot) || !seeks && m.GetOffset() < r.offset:
		if err := r.open(m); err != nil {
			return nil, err
		}
	}
	if m.GetOffset() > r.ref.Size {
		return nil, fmt.Errorf("offset %d in a snapshot of %d bytes", m.GetOffset(), r.ref.Size)
	}
	if r.file == nil || m.GetCut() != 0 {
		return nil, nil
	}
	var err error
	if seeker, ok := r.file.(io.Seeker); ok {
		_, err = seeker.Seek(int64(m.GetOffset()), io.SeekStart)
	} else {
		_, err = io.CopyN(io.Discard, r.file, int64(m.GetOffset()-r.offset))
	}
	if err != nil {
		return nil, err
	}
	data := make([]byte, min(chunkBytes, r.ref.Size-m.GetOffset()))
	_, err = io.ReadFull(r.file, data)
	r.offset = m.GetOffset() + uint64(len(data))
	return data, err
}

func (r *reader) open(m *ReadChunk) (err error) {
	r.close()
	ref := r.store.Reader.State(m.GetGroup()).Snapshot
	if ref == nil {
		return errNoSnapshot
	}
	if len(m.GetSnapshot()) > 0 && !ref.IsCheckpoint() { // the collector notices if a checkpoint is another one
		if ref, err = decodeSnapshot(m.GetGroup(), m.GetSnapshot()); err != nil {
			return err
		}
	}
	if ref.Size > 0 {
		if ref, r.file, err = checkpoint.OpenSnapshot(r.store.Files, ref); err != nil {
			return err
		}
	}
	return r.describe(ref)
}

func (r *reader) describe(ref *logstore.SnapshotRef) (err error) {
	r.ref = ref
	r.snapshot, err = proto.Marshal(wire.EncodeSnapshot(ref))
	return err
}

// rebuild does as much as a request needs: it keeps the state, brings it to the index of the cut, and
// writes its file. A node that has restarted in between begins again, which succeeds unless the replica
// has written a checkpoint since the cut.
func (r *reader) rebuild(m *ReadChunk) (err error) {
	if r.file != nil {
		return nil
	}
	if r.rebuilt == nil {
		if r.rebuilt, err = beginRebuild(r.store, r.logs, m.GetGroup()); err != nil {
			return err
		}
	}
	if m.GetBase() && m.GetCut() != 0 {
		return nil
	}
	if err := r.rebuilt.advance(m.GetThrough(), m.GetDigest()); err != nil || m.GetCut() != 0 {
		return err
	}
	ref, file, err := r.rebuilt.snapshot()
	if r.close(); err != nil {
		return err
	}
	r.file = file
	return r.describe(ref)
}

func (r *reader) close() {
	if r.rebuilt != nil {
		r.rebuilt.close()
		r.rebuilt = nil
	}
	if r.file != nil {
		_ = r.file.Close() // it was only read
	}
	r.file, r.offset = nil, 0
}

func decodeSnapshot(group string, encoded []byte) (*logstore.SnapshotRef, error) {
	s := &raftpb.Snapshot{}
	if err := proto.Unmarshal(encoded, s); err != nil {
		return nil, err
	}
	ref, err := wire.DecodeSnapshot(group, s)
	if err != nil {
		return nil, err
	}
	return ref, ref.Check()
}

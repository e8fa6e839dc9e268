package recovery

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// Stored format. An export is the magic and one gzip stream, whose checksum covers all of it:
//
//	plan (snapshot data entry*)*
//
// The plan is JSON in a BytesValue. Each of its groups without a problem follows, in the order of
// their names: a raftpb.Snapshot, as many bytes of data as that says, and as many raftpb.Entry as
// the plan says. Each protobuf message comes after its length, a varint.
const exportMagic = "RVEXPO01"

// Export writes all replicas of a stopped node to out, with the ends of their logs, so that a
// recovery on another machine can use them ([MakePlanWith]). It does not change the node's state.
// The plan says what was written: all its groups that have no problem.
func Export(dir string, nodeID uint64, now time.Time, out io.Writer) (plan *Plan, err error) {
	return Survivor{DataDir: dir, NodeID: nodeID, Now: now}.Export(out)
}

// Export does the same as the function [Export], and reports its progress.
func (from Survivor) Export(out io.Writer) (plan *Plan, err error) {
	s, err := from.open()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if plan, err = s.plan(from.Now); err != nil {
		return nil, err
	}
	var text bytes.Buffer
	if err := plan.Write(&text); err != nil {
		return nil, err
	}
	buffered := bufio.NewWriterSize(out, 256<<10)
	_, _ = buffered.WriteString(exportMagic)                   // Flush returns the error
	packed, _ := gzip.NewWriterLevel(buffered, gzip.BestSpeed) // the level is valid
	if _, err := protodelim.MarshalTo(packed, wrapperspb.Bytes(text.Bytes())); err != nil {
		return nil, err
	}
	groups := plan.exported()
	for i, g := range groups {
		s.progress.beginGroup("exporting", g.Group, i, len(groups))
		if err := s.readReplica(g, func(r replica) error { return writeReplica(packed, r) }); err != nil {
			return nil, fmt.Errorf("export group %q: %w", g.Group, err)
		}
	}
	return plan, errors.Join(packed.Close(), buffered.Flush())
}

// exported returns the groups of an export in their order.
func (p *Plan) exported() []GroupPlan {
	groups := slices.DeleteFunc(slices.Clone(p.Groups), func(g GroupPlan) bool { return g.Problem != "" })
	slices.SortFunc(groups, func(a, b GroupPlan) int { return strings.Compare(a.Group, b.Group) })
	return groups
}

func writeReplica(out io.Writer, r replica) error {
	if _, err := protodelim.MarshalTo(out, wire.EncodeSnapshot(r.snapshot)); err != nil {
		return err
	}
	if _, err := io.CopyN(out, r.data, int64(r.snapshot.Size)); err != nil {
		return err
	}
	for entries, err := range r.log {
		if err != nil {
			return err
		}
		for _, e := range entries {
			if _, err := protodelim.MarshalTo(out, e); err != nil {
				return err
			}
		}
	}
	return nil
}

// exportReader reads an export once. What it has read is known to be intact only after verify.
type exportReader struct {
	name string
	in   *bufio.Reader
	plan *Plan

	groups  []GroupPlan      // that follow the present one
	data    io.LimitedReader // the rest of the present group's snapshot
	entries uint64           // of the present group that are left
}

func newExportReader(name string, in io.Reader) (*exportReader, error) {
	r := &exportReader{name: name}
	magic := make([]byte, len(exportMagic))
	if _, err := io.ReadFull(in, magic); err != nil || string(magic[:6]) != exportMagic[:6] {
		return nil, fmt.Errorf("%s is no file that \"recover export\" wrote", name)
	}
	if string(magic) != exportMagic {
		return nil, fmt.Errorf("%w: %s has format %q, this version reads %q", ErrNewerFormat, name, magic[6:], exportMagic[6:])
	}
	unpacked, err := gzip.NewReader(in)
	if err != nil {
		return nil, r.damaged(err)
	}
	r.in = bufio.NewReaderSize(unpacked, 64<<10)
	text := &wrapperspb.BytesValue{}
	if err := r.message(text); err != nil {
		return nil, err
	}
	if r.plan, err = ReadPlan(bytes.NewReader(text.GetValue())); err != nil {
		return nil, r.damaged(err)
	}
	r.groups = r.plan.exported()
	return r, nil
}

func (r *exportReader) damaged(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the export %s is damaged, copy it again: %w", r.name, err)
}

func (r *exportReader) message(m proto.Message) error {
	return r.damaged(protodelim.UnmarshalOptions{MaxSize: maxPlanBytes}.UnmarshalFrom(r.in, m))
}

// readReplica skips to a group. Groups must be read in the order of their names.
func (r *exportReader) readReplica(want GroupPlan, use func(replica) error) error {
	for len(r.groups) > 0 {
		for _, err := range r.log {
			if err != nil {
				return err
			}
		}
		g, snapshot := r.groups[0], &raftpb.Snapshot{}
		r.groups = r.groups[1:]
		if err := r.message(snapshot); err != nil {
			return err
		}
		ref, err := wire.DecodeSnapshot(g.Group, snapshot)
		if err != nil {
			return r.damaged(err)
		}
		r.data, r.entries = io.LimitedReader{R: r.in, N: int64(ref.Size)}, g.Entries
		if g.Group == want.Group {
			return use(replica{snapshot: ref, data: &r.data, log: r.log})
		}
	}
	return r.damaged(fmt.Errorf("it lacks group %q", want.Group))
}

// log yields the entries of the present group that are left.
func (r *exportReader) log(yield func([]*raftpb.Entry, error) bool) {
	if _, err := io.Copy(io.Discard, &r.data); err != nil {
		yield(nil, r.damaged(err))
		return
	}
	for r.entries > 0 {
		var batch []*raftpb.Entry
		for size := 0; r.entries > 0 && size < copyBatchBytes; r.entries-- {
			e := &raftpb.Entry{}
			if err := r.message(e); err != nil {
				yield(nil, err)
				return
			}
			batch, size = append(batch, e), size+1+proto.Size(e)
		}
		if !yield(batch, nil) {
			return
		}
	}
}

// verify reads the rest, and checks the checksum of the whole export.
func (r *exportReader) verify() error {
	_, err := io.Copy(io.Discard, r.in)
	return r.damaged(err)
}

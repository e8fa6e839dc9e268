package repair

import (
	"errors"
	"fmt"
	"io"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// copyBytes limits the log entries that are copied in one write.
const copyBytes = 1 << 20

// seed writes a new group: from a snapshot whose file exists, from a copy, or empty.
func (r *repairer) seed(ctx actor.Context, m *Seed, snapshot *logstore.SnapshotRef, answer func(error)) {
	group := m.GetGroup()
	if err := r.checkSeed(m); err != nil {
		answer(err)
		return
	}
	r.seeding[group] = true
	done := func(err error) {
		delete(r.seeding, group)
		answer(err)
	}
	switch {
	case snapshot != nil:
		r.write(ctx, logstore.GroupWrite{Group: group, Snapshot: snapshot}, done)
	case m.GetFrom() == nil:
		r.write(ctx, members.InitialWrite(group, []members.Peer{r.cfg.Self}), done)
	default:
		r.copyGroup(ctx, m, done)
	}
}

func (r *repairer) checkSeed(m *Seed) error {
	_, ofKind := partition.ParseGroup(m.GetGroup())
	switch state := r.cfg.Store.Reader.State(m.GetGroup()); {
	case !ofKind || !wire.ValidGroup(m.GetGroup()):
		return fmt.Errorf("%.140q is not the group of a partition", m.GetGroup())
	case m.GetReplica() != r.cfg.Self.Replica:
		return errors.New("it has another data directory than in the plan")
	case r.seeding[m.GetGroup()] || state.HardState != nil || state.LastIndex > 0:
		return fmt.Errorf("it has group %s already", m.GetGroup())
	case len(r.seeding) >= maxSeeds:
		r.refused.Add(1)
		return fmt.Errorf("it writes %d groups already, try again", len(r.seeding))
	}
	return nil
}

// copyGroup copies the snapshot of a group, and then its log.
func (r *repairer) copyGroup(ctx actor.Context, m *Seed, done func(error)) {
	base, err := r.baseOf(m.GetFrom().GetGroup())
	if err != nil {
		done(err)
		return
	}
	sole := members.SoleVoter(base, r.cfg.Self)
	sole.Group = m.GetGroup()
	term := max(r.cfg.Store.Reader.State(base.Group).HardState.GetTerm(), m.GetFrom().GetLastTerm())
	first := logstore.GroupWrite{
		Group: sole.Group, Snapshot: sole, HardState: &raftpb.HardState{Term: &term, Vote: new(uint64(0)), Commit: new(sole.Index)},
	}
	if base.Size == 0 {
		r.copyLog(ctx, m.GetFrom(), first, base.Index+1, done)
		return
	}
	save := &snapshots.Save{Ref: *sole, Data: snapshotData{r.cfg.Store.Files, *base}}
	actors.Ask(ctx, r.cfg.Store.Snapshots, save, seedTimeout, func(res any, err error) {
		if saved, ok := res.(*snapshots.Saved); ok {
			if err = saved.Err; err == nil && saved.Ref.Checksum != base.Checksum {
				err = snapshots.ErrChecksum
			}
		}
		if err != nil {
			done(err)
			return
		}
		r.copyLog(ctx, m.GetFrom(), first, base.Index+1, done)
	})
}

// copyLog makes a write, and continues with the entries from next on. It also copies those that
// are not known to be committed, because acknowledged ones may be among them.
func (r *repairer) copyLog(ctx actor.Context, from *Copy, w logstore.GroupWrite, next uint64, done func(error)) {
	r.write(ctx, w, func(err error) {
		if err == nil && !sameEnd(from, r.stored(from.GetGroup())) {
			err = errors.New("its replica has changed since the plan was made")
		}
		if err != nil || next > from.GetLastIndex() {
			done(err)
			return
		}
		entries, err := r.cfg.Store.Reader.Entries(from.GetGroup(), next, from.GetLastIndex()+1, copyBytes)
		if err != nil {
			done(err)
			return
		}
		entries, _ = members.WithoutChanges(entries)
		r.copyLog(ctx, from, logstore.GroupWrite{Group: w.Group, Entries: entries}, next+uint64(len(entries)), done)
	})
}

func (r *repairer) write(ctx actor.Context, w logstore.GroupWrite, done func(error)) {
	actors.Ask(ctx, r.cfg.Store.Writer, &logstore.Write{GroupWrite: w}, seedTimeout, func(res any, err error) {
		if written, ok := res.(*logstore.Written); ok {
			err = written.Err
		}
		done(err)
	})
}

// baseOf returns the newest intact snapshot that the log of a group continues from.
func (r *repairer) baseOf(group string) (*logstore.SnapshotRef, error) {
	ref := r.cfg.Store.Reader.State(group).Snapshot
	switch {
	case ref == nil:
		return nil, fmt.Errorf("it has no state of group %.140q", group)
	case ref.Size == 0:
		return ref, nil
	}
	if f, err := r.cfg.Store.Files.Open(*ref); err == nil {
		return ref, f.Close()
	}
	return snapshots.Earlier(r.cfg.Store.Files, r.cfg.Store.Reader, ref)
}

// isReadable reads all that copyGroup would.
func (r *repairer) isReadable(group string) bool {
	base, err := r.baseOf(group)
	if err != nil {
		return false
	}
	for next, last := base.Index+1, r.cfg.Store.Reader.State(group).LastIndex; next <= last; {
		entries, err := r.cfg.Store.Reader.Entries(group, next, last+1, copyBytes)
		if err != nil {
			return false
		}
		next += uint64(len(entries))
	}
	return true
}

// snapshotData is the content of a snapshot's file.
type snapshotData struct {
	files snapshots.Reader
	ref   logstore.SnapshotRef
}

func (d snapshotData) WriteTo(w io.Writer) (int64, error) {
	f, err := d.files.Open(d.ref)
	if err != nil {
		return 0, err
	}
	n, err := io.Copy(w, f)
	return n, errors.Join(err, f.Close())
}

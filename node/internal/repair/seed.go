package repair

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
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

// opened is the snapshot that a copy begins with.
type opened struct {
	base *logstore.SnapshotRef
	data io.ReadCloser // nil if it has none
	err  error
}

// copyGroup opens the snapshot of a group in a child, because that reads all of it, and then copies.
func (r *repairer) copyGroup(ctx actor.Context, m *Seed, done func(error)) {
	child := ctx.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if o, ok := ctx.Message().(*opened); ok {
			o.base, o.data, o.err = r.openBase(m.GetFrom().GetGroup(), checkpoint.OpenSnapshot)
			ctx.Respond(o)
			ctx.Stop(ctx.Self())
		}
	}))
	actors.Ask(ctx, child, &opened{}, seedTimeout, func(res any, err error) {
		o, ok := res.(*opened)
		if !ok || o.err != nil {
			if ok {
				err = o.err
			}
			done(err)
			return
		}
		r.copyFrom(ctx, m, o.base, o.data, done)
	})
}

// copyFrom copies a snapshot and closes it, and then copies the log.
func (r *repairer) copyFrom(ctx actor.Context, m *Seed, base *logstore.SnapshotRef, data io.ReadCloser, done func(error)) {
	sole := members.SoleVoter(base, r.cfg.Self)
	sole.Group = m.GetGroup()
	term := max(r.cfg.Store.Reader.State(base.Group).HardState.GetTerm(), m.GetFrom().GetLastTerm())
	first := logstore.GroupWrite{
		Group: sole.Group, Snapshot: sole, HardState: &raftpb.HardState{Term: &term, Vote: new(uint64(0)), Commit: new(sole.Index)},
	}
	copyLog := func(err error) {
		if data != nil {
			_ = data.Close() // it was only read
		}
		if err != nil {
			done(err)
			return
		}
		r.copyLog(ctx, m, first, base.Index+1, done)
	}
	switch {
	case base.Index > m.GetFrom().GetLastIndex():
		copyLog(errChanged)
	case base.Size == 0:
		copyLog(nil)
	default:
		r.save(ctx, sole, bufio.NewReader(data), copyLog)
	}
}

// save writes the file of a snapshot, which must get the checksum of ref.
func (r *repairer) save(ctx actor.Context, ref *logstore.SnapshotRef, data io.WriterTo, done func(error)) {
	actors.Ask(ctx, r.cfg.Store.Snapshots, &snapshots.Save{Ref: *ref, Data: data}, seedTimeout, func(res any, err error) {
		if saved, ok := res.(*snapshots.Saved); ok {
			if err = saved.Err; err == nil && saved.Ref.Checksum != ref.Checksum {
				err = snapshots.ErrChecksum
			}
		}
		done(err)
	})
}

var errChanged = errors.New("its replica has changed since the plan was made")

// isUnchanged reports whether the log that a seed copies is still the one of the plan.
func (r *repairer) isUnchanged(m *Seed) bool {
	from := m.GetFrom()
	if !m.GetPrefix() {
		return sameEnd(from, r.stored(from.GetGroup()))
	}
	term, err := r.cfg.Store.Reader.Term(from.GetGroup(), from.GetLastIndex())
	return err == nil && term == from.GetLastTerm()
}

// copyLog makes a write, and continues with the entries from next on. It also copies those that
// are not known to be committed, because acknowledged ones may be among them.
func (r *repairer) copyLog(ctx actor.Context, m *Seed, w logstore.GroupWrite, next uint64, done func(error)) {
	from := m.GetFrom()
	r.write(ctx, w, func(err error) {
		if err == nil && !r.isUnchanged(m) {
			err = errChanged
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
		r.copyLog(ctx, m, logstore.GroupWrite{Group: w.Group, Entries: entries}, next+uint64(len(entries)), done)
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

// opener is checkpoint.OpenSnapshot or checkpoint.OpenHead.
type opener func(checkpoint.Snapshots, *logstore.SnapshotRef) (*logstore.SnapshotRef, io.ReadCloser, error)

// openBase opens the newest intact snapshot that the log of a group continues from.
func (r *repairer) openBase(group string, open opener) (*logstore.SnapshotRef, io.ReadCloser, error) {
	store := r.cfg.Store
	ref := store.Reader.State(group).Snapshot
	switch {
	case ref == nil:
		return nil, nil, fmt.Errorf("it has no state of group %.140q", group)
	case ref.Size == 0:
		return ref, nil, nil
	}
	base, data, err := open(store.Files, ref)
	if err == nil || ref.IsCheckpoint() {
		return base, data, err
	}
	if ref, err = snapshots.Earlier(store.Files, store.Reader, ref); err != nil {
		return nil, nil, err
	}
	return open(store.Files, ref)
}

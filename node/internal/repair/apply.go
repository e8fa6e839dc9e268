package repair

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/internal/status/repairnotes"
	"github.com/hupe1980/rivven-cluster/node/internal/keyspace"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// workers is how many partitions a run repairs at the same time.
	workers = 4
	// splitRefusals is how often the controller may get in the way of a split that a run makes.
	splitRefusals = 5
)

// Apply carries out a run whose plan was made with Reserve. A partition that fails doesn't stop the
// others. The answer is a [*Done], after which [Run.Report] has the result. Local message.
type Apply struct {
	Run *Run
	// Cancelled, if set, is asked before each partition.
	Cancelled func() error
}

// FromReplicas makes a plan and carries it out. The answer is a [*Result]. Local message.
// Package node exports it, so it keeps its name although it takes a backup, too.
type FromReplicas struct {
	// Lost are the stopped nodes whose data is gone.
	Lost []uint64
	// Backup is optional. The node reads it within one turn, so it must not block.
	Backup io.Reader
	// OtherCluster and Empty are as in client.RepairOptions.
	OtherCluster, Empty bool
}

// Result answers [FromReplicas].
type Result struct {
	Repaired int
	// Err is nil if all partitions have a quorum now.
	Err error
}

func (r *repairer) all(ctx actor.Context, m *FromReplicas, answer func(*Result)) {
	r.makePlan(ctx, &MakePlan{Lost: m.Lost, Reserve: true}, func(p *Plan) {
		if p.Err != nil {
			answer(&Result{Err: p.Err})
			return
		}
		run, err := NewRun(p, Options{OtherCluster: m.OtherCluster, Empty: m.Empty})
		if err == nil && m.Backup != nil {
			err = run.ReadBackup(m.Backup, r.cfg.ClusterID(), r.cfg.Store.Files)
		}
		if err != nil {
			answer(&Result{Err: err})
			return
		}
		r.apply(ctx, &Apply{Run: run}, func() {
			result := &Result{}
			for _, p := range run.Report().Partitions {
				if p.Problem == "" {
					result.Repaired++
				} else {
					result.Err = errors.Join(result.Err, fmt.Errorf("partition %d of kind %s: %s", p.Partition, p.Kind, p.Problem))
				}
			}
			answer(result)
		})
	})
}

func (r *repairer) apply(ctx actor.Context, m *Apply, done func()) {
	run := m.Run
	// A group consumes its snapshot when it starts, so all copies are made before the first one does.
	r.catchUp(ctx, run, func() {
		m.forEach(func(s *step, done func(error)) { r.placeSnapshot(ctx, s, done) }, func() {
			if files, ok := r.cfg.Store.Files.(snapshots.Files); ok {
				run.removeStaged(files, func(s *step, ref *logstore.SnapshotRef) bool { return s.snapshot == ref })
			}
			m.forEach(func(s *step, done func(error)) { r.replace(ctx, run.plan, s, done) }, done)
		})
	})
}

// forEach calls do for the steps without a problem, and then done.
func (m *Apply) forEach(do func(*step, func(error)), done func()) {
	left := slices.DeleteFunc(slices.Clone(m.Run.steps), func(s *step) bool { return s.out.Problem != "" })
	fanout.Each(left, workers, func(s *step, next func()) {
		then := func(err error) {
			if err != nil {
				s.out.Problem = err.Error()
			}
			next()
		}
		if m.Cancelled != nil && m.Cancelled() != nil {
			then(m.Cancelled())
		} else {
			do(s, then)
		}
	}, done)
}

// catchUp splits lost partitions in the metadata if their sources are split already.
func (r *repairer) catchUp(ctx actor.Context, run *Run, done func()) {
	steps := slices.DeleteFunc(slices.Clone(run.steps), func(s *step) bool { return !s.needsSplit() })
	if len(steps) == 0 {
		done()
		return
	}
	c := &catchingUp{steps: steps}
	r.splitNext(ctx, c, func(state metadata.State, id uint64, err error) {
		for _, s := range steps {
			s.partition, s.groupID = state.KindPartition(s.Kind, s.Partition), id
			if err == nil && (s.partition == nil || s.partition.GetFilling()) {
				err = errors.New("its kind has changed")
			}
			if err != nil && s.out.Problem == "" {
				s.out.Problem = fmt.Sprintf("partition %d was not split like its source, try again: %v", s.of.partition.GetPartition(), err)
			}
		}
		done()
	})
}

// catchingUp is the progress of catchUp.
type catchingUp struct {
	steps    []*step
	begun    bool
	refusals int
}

// splitNext proposes splits until none is left. It returns the metadata, and a group id that is
// higher than all in them.
func (r *repairer) splitNext(ctx actor.Context, c *catchingUp, done func(metadata.State, uint64, error)) {
	r.readMetadata(ctx, func(state metadata.State, err error) {
		var wanted []keyspace.Wanted
		for _, s := range c.steps {
			wanted = append(wanted, s.Wanted)
			lost := s.of.partition
			if now := state.KindPartition(s.Kind, lost.GetPartition()); err == nil && !c.begun && state.Kind(s.Kind).Group(now) != s.of.kind.Group(lost) {
				err = errors.New("it was repaired or deleted in the meantime")
			}
		}
		if err != nil {
			done(state, 0, err)
			return
		}
		r.reserve(ctx, func(id uint64, err error) {
			batch := keyspace.NextSplits(state, wanted, id, &metadata.KindReplica{NodeId: r.cfg.Self.NodeID, Replica: r.cfg.Self.Replica})
			if err != nil || batch == nil {
				done(state, id, err)
				return
			}
			actors.Ask(ctx, r.cfg.Meta, consensus.NewPropose(batch), askTimeout, func(res any, err error) {
				if _, err = consensus.Reply[*consensus.Proposed](res, err); err == nil {
					c.begun = true
				} else if c.refusals++; !errors.Is(err, consensus.ErrRefused) || c.refusals > splitRefusals {
					done(state, 0, err)
					return
				}
				r.splitNext(ctx, c, done)
			})
		})
	})
}

func (s *step) newGroup() string {
	return partition.Group{Kind: s.Kind, KindID: s.groupID, Partition: s.Partition}.Name()
}

// placeSnapshot gives the new group of a step its file, if it comes from the backup.
func (r *repairer) placeSnapshot(ctx actor.Context, s *step, done func(error)) {
	if s.from == nil || s.from.Place.saved == nil {
		done(nil)
		return
	}
	saved := s.from.Place.saved
	if s.snapshot = saved; saved.Group == s.newGroup() {
		done(nil)
		return
	}
	s.snapshot = new(*saved)
	if s.snapshot.Group = s.newGroup(); saved.Size == 0 {
		done(nil)
		return
	}
	r.save(ctx, s.snapshot, storedSnapshot{r.cfg.Store.Files, *saved}, done)
}

// storedSnapshot opens its file only when it is written, because that reads all of it.
type storedSnapshot struct {
	files snapshots.Reader
	ref   logstore.SnapshotRef
}

func (s storedSnapshot) WriteTo(w io.Writer) (int64, error) {
	data, err := s.files.Open(s.ref)
	if err != nil {
		return 0, err
	}
	n, err := io.Copy(w, data)
	return n, errors.Join(err, data.Close())
}

// replace has the new group written, and then names it in the metadata.
func (r *repairer) replace(ctx actor.Context, p *Plan, s *step, done func(error)) {
	on := Holder{Node: r.cfg.Self.NodeID, Replica: r.cfg.Self.Replica}
	seed := &Seed{Group: s.newGroup()}
	switch {
	case s.from == nil:
		on = p.hostOf(s.partition)
	case s.snapshot == nil:
		on = s.from.Place.Holder
		seed.From = &Copy{Group: s.from.Group.Name(), LastTerm: s.from.Term, LastIndex: s.from.Index}
		// The partition's own log must not have grown, or its group has a quorum after all.
		seed.Prefix = s.from.GetLastIndex() != 0 || s.from.Group.Partition != s.of.partition.GetPartition()
	}
	kind, node, replica := s.of.kind, p.State.Node(on.Node), &metadata.KindReplica{NodeId: on.Node, Replica: on.Replica}
	if seed.Replica = on.Replica; !canRun(node, kind) {
		done(fmt.Errorf("node %d doesn't run kind %s: start it with the kind, or use another node", on.Node, kind.GetName()))
		return
	}
	commit := func(err error) {
		if err != nil {
			done(fmt.Errorf("node %d did not write the new group, nothing has changed: %w", on.Node, err))
			return
		}
		r.proposeReplacement(ctx, s, replica, func(err error) {
			if err == nil {
				r.repaired.Add(1)
				r.log.Warn("partition repaired, its last writes may be lost",
					zap.String("old_group", kind.Group(s.of.partition).Name()), zap.String("group", seed.GetGroup()), zap.Uint64("node_id", on.Node))
			}
			done(err)
		})
	}
	switch {
	case s.snapshot != nil:
		r.seed(ctx, seed, s.snapshot, commit)
	case s.of.partition.GetFilling() && s.partition == s.of.partition:
		r.fenceChild(ctx, s, replica, func(err error) {
			if err != nil {
				done(err)
				return
			}
			r.replace(ctx, p, s, done)
		})
	default:
		actors.Ask(ctx, r.pidOf(ctx, node), seed, seedTimeout, func(res any, err error) { commit(Outcome(res, err)) })
	}
}

// proposeReplacement names the new group in the metadata. If keys go back in time, the same entry notes that.
func (r *repairer) proposeReplacement(ctx actor.Context, s *step, on *metadata.KindReplica, done func(error)) {
	propose := func(command proto.Message, then func(error)) {
		actors.Ask(ctx, r.cfg.Meta, consensus.NewPropose(command), askTimeout, func(res any, err error) {
			_, err = consensus.Reply[*consensus.Proposed](res, err)
			then(err)
		})
	}
	replace := keyspace.Replace(s.of.kind, s.partition, s.groupID, on)
	if s.of.kind.GetType() != metadata.KindDurable || s.partition.GetFilling() {
		propose(replace, done)
		return
	}
	note := repairnotes.Repaired(s.Kind, actors.EnvOf(ctx).Now())
	commands := []*anypb.Any{consensus.Pack(replace), consensus.Pack(&metadata.SetConfig{Key: note.Key, Value: note.Value})}
	propose(&metadata.Batch{Commands: commands}, func(refusal error) {
		if !errors.Is(refusal, consensus.ErrRefused) {
			done(refusal)
			return
		}
		propose(replace, func(err error) { // a full configuration must not prevent a repair
			if err == nil {
				r.log.Warn("repair not noted, so check transactions and rebuild unique indexes", zap.String("kind", s.Kind), zap.Error(refusal))
			}
			done(err)
		})
	})
}

// fenceChild keeps the split of a lost child from finishing. Its parent may be sealed, and if the
// split finished just before the child became empty, its keys would be gone. So the child first
// gets a group that doesn't exist, and becomes empty only if it was still filling at that moment.
func (r *repairer) fenceChild(ctx actor.Context, s *step, on *metadata.KindReplica, done func(error)) {
	actors.Ask(ctx, r.cfg.Meta, consensus.NewPropose(keyspace.Replace(s.of.kind, s.partition, s.groupID, on)), askTimeout, func(res any, err error) {
		changed, err := consensus.Reply[*metadata.KindPartitionChanged](res, err)
		if err == nil && !changed.GetPartition().GetFilling() {
			err = errors.New("its split has just finished: try again")
		}
		if err == nil {
			proposed, _ := res.(*consensus.Proposed)
			s.partition, s.groupID = changed.GetPartition(), proposed.GetIndex()
		}
		done(err)
	})
}

package snapshots

import (
	"errors"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// Retention rule for each group: the snapshot that the log begins after stays, and so do the two intact ones before it. Of the older damaged
// files the newest stays as evidence, until three intact snapshots are newer; all others are removed. So a group has at most four files, plus
// those that are being sent. A log that begins after a checkpoint needs none of the files up to it.

// pruneResult is sent by the child that removes files.
type pruneResult struct {
	group   string
	removed []Damaged
	left    []Damaged // newest first
	err     error
}

// damagedFiles describes a group's damaged files that were kept.
type damagedFiles struct {
	newest refKey
	files  int
}

// prune removes the files that the retention rule doesn't keep.
func (s *manager) prune(ctx actor.Context, group string) {
	ref, ok := s.current[group]
	if !ok {
		return
	}
	sending := s.beingSent()
	s.runTask(ctx, func(*actor.PID) any { return pruneSnapshots(s.files, ref, sending) })
}

// beingSent returns the snapshots that are being sent or wait for that.
func (s *manager) beingSent() map[refKey]bool {
	sending := make(map[refKey]bool)
	for _, job := range s.sends {
		sending[keyOf(&job.ref)] = true
	}
	for _, job := range s.sendQueue {
		sending[keyOf(&job.ref)] = true
	}
	return sending
}

// remove removes all files of a group whose log was removed.
func (s *manager) remove(ctx actor.Context, group string, sender *actor.PID) {
	delete(s.current, group)
	delete(s.received, group)
	s.stopReceiving(ctx, group)
	s.runTask(ctx, func(*actor.PID) any {
		done := removeSnapshots(s.files, group)
		if sender != nil {
			ctx.ActorSystem().Root.Send(sender, &Removed{Group: group, Err: done.err})
		}
		return done
	})
}

// limitReceived keeps the last maxReceived snapshots that a group received and did not install, and removes the one before them.
func (s *manager) limitReceived(ctx actor.Context, ref logbase.SnapshotRef) {
	received := append(s.received[ref.Group], ref)
	if len(received) > maxReceived {
		first := received[0]
		received = received[1:]
		s.runTask(ctx, func(*actor.PID) any { return &discardResult{first.Group, s.files.Remove(first)} })
	}
	s.received[ref.Group] = received
}

// discardResult is sent by the child that removes a received snapshot.
type discardResult struct {
	group string
	err   error
}

// forgetInstalled forgets the received snapshots that are not newer than the one that the group's log now begins after.
func (s *manager) forgetInstalled(standing logbase.SnapshotRef) {
	left := slices.DeleteFunc(s.received[standing.Group], func(r logbase.SnapshotRef) bool { return newestFirst(r, standing) >= 0 })
	if s.received[standing.Group] = left; len(left) == 0 {
		delete(s.received, standing.Group)
	}
}

func (s *manager) reportRemoval(group string, err error) {
	if err != nil {
		s.meter.failed("prune").Add(1)
		s.log.Warn("can't remove old snapshots", zap.String("group", group), zap.Error(err))
	}
}

func (s *manager) finishPrune(m *pruneResult) {
	s.reportRemoval(m.group, m.err)
	for _, d := range m.removed {
		s.meter.damagedRemoved.Add(1)
		s.log.Warn("damaged snapshot removed", damagedFields(d)...)
	}
	was := s.damaged[m.group]
	delete(s.damaged, m.group)
	if len(m.left) > 0 {
		newest := m.left[0]
		s.damaged[m.group] = damagedFiles{keyOf(&newest.Ref), len(m.left)}
		if keyOf(&newest.Ref) != was.newest {
			s.log.Error("damaged snapshot found, check the disk", damagedFields(newest)...)
		}
	}
	files := 0
	for _, e := range s.damaged {
		files += e.files
	}
	s.meter.damaged.Set(float64(files))
}

func damagedFields(d Damaged) []zap.Field {
	return []zap.Field{zap.String("group", d.Ref.Group), zap.Uint64("index", d.Ref.Index), zap.Uint64("term", d.Ref.Term), zap.String("damage", d.Detail)}
}

func removeSnapshots(files Files, group string) *pruneResult {
	out := &pruneResult{group: group}
	refs, listErr := files.List(group)
	damaged, damagedErr := files.Damaged(group)
	errs := []error{listErr, damagedErr}
	if store := checkpoint.Of(files); store != nil {
		errs = append(errs, store.Remove(group))
	}
	for _, ref := range refs {
		errs = append(errs, files.Remove(ref))
	}
	for _, d := range damaged {
		errs = append(errs, files.Remove(d.Ref))
	}
	out.removed, out.err = damaged, errors.Join(errs...)
	return out
}

func pruneSnapshots(files Files, ref logbase.SnapshotRef, sending map[refKey]bool) *pruneResult {
	out := &pruneResult{group: ref.Group}
	refs, err := files.List(ref.Group)
	if err != nil {
		out.err = err
		return out
	}
	var errs []error
	var oldest logbase.SnapshotRef // of those that are kept, zero if fewer than keepBefore are kept
	kept := 0
	for _, old := range refs {
		if ref.IsCheckpoint() && old.Index <= ref.Index && !sending[keyOf(&old)] {
			errs = append(errs, files.Remove(old))
			continue
		}
		if newestFirst(old, ref) <= 0 {
			continue
		}
		if kept++; kept == keepBefore {
			oldest = old
		}
		if kept > keepBefore && !sending[keyOf(&old)] {
			errs = append(errs, files.Remove(old))
		}
	}
	damaged, err := files.Damaged(ref.Group)
	errs = append(errs, err)
	evidence := false
	for _, d := range damaged {
		older := newestFirst(d.Ref, ref) > 0 // a newer one may be being replaced at this moment
		if older && (evidence || ref.IsCheckpoint() || newestFirst(d.Ref, oldest) > 0) {
			errs = append(errs, files.Remove(d.Ref))
			out.removed = append(out.removed, d)
			continue
		}
		evidence = evidence || older
		out.left = append(out.left, d)
	}
	out.err = errors.Join(errs...)
	return out
}

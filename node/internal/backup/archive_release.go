package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/policy"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
)

const (
	// keyLifetime is how long a key seals new objects.
	keyLifetime = 30 * 24 * time.Hour
	// archivesAtOnce is the number of logs whose archives are listed at the same time.
	archivesAtOnce = 16
	// witnessesNeeded is the number of nodes that must have found the marker before any disk drops events.
	witnessesNeeded = 2
)

const movedPause = "backup.to has changed, and the copy of the folder archive/ there isn't verified yet"

// Destination returns where the node's archiver writes. It accepts nil, the schedule of a node that has none.
func (s *Schedule) Destination(system *actor.ActorSystem) archive.Destination {
	if s == nil {
		return archive.Destination{}
	}
	d := archive.Destination{Bucket: s.Bucket, Sections: s.Bucket, To: s.settings().To, Every: s.Every}
	if dir, ok := s.Bucket.(bucket.Directory); ok {
		d.Sections = sharedDisk{dir, dir, system, marginsBesideLogs}
	}
	return d
}

// tendArchives follows a point that is finished. It tries once, because the next point does the same.
func (a *attempt) tendArchives(ctx context.Context) {
	catalog := a.c.archives
	defer func() { _ = catalog.EndPointWanted(ctx, a.archives.wanted) }() // otherwise another point follows
	if len(catalog.Logs()) == 0 && len(catalog.Keys()) == 0 {
		return
	}
	var err error
	for _, step := range []func(context.Context) error{
		a.c.catchUp, a.takeFolder, a.findMarker, a.findRule, a.keepKeys, a.noteDeletedTopics, a.release,
	} {
		if err == nil {
			err = step(ctx)
		}
	}
	if ctx.Err() != nil {
		return
	}
	text := ""
	if err != nil {
		text = oneLine(err)
		a.scheduler.meters.errors.Add(1)
	}
	if text != "" && text != catalog.State().Error {
		a.scheduler.log.Warn("archived records not released yet", zap.Error(err))
	}
	_ = a.updateState(ctx, func(s *archive.State) { s.Error = text })
}

// updateState fails if a later writer has moved to another folder.
func (t *task) updateState(ctx context.Context, change func(*archive.State)) error {
	return t.c.archives.UpdateState(ctx, func(s *archive.State) error {
		if s.Owner != t.note.Series {
			return errSuperseded
		}
		change(s)
		return nil
	})
}

// takeFolder follows the points to a new series, where they go if somebody runs a copy of the data directories. Nothing
// tells which of the two clusters is the original. So this one goes on as if it had been restored, and stops the other's
// deletions.
func (a *attempt) takeFolder(ctx context.Context) error {
	old := a.c.archives.State()
	if old.Cluster != "" && old.Owner == a.note.Series {
		return nil
	}
	if n, _, err := a.c.readNote(ctx); err != nil || n.Series != a.note.Series {
		return cmp.Or(err, errSuperseded)
	}
	if old.Marker != 0 {
		if err := archive.PutClaim(ctx, a.Bucket, old.Owner, a.note.Series); err != nil {
			return err
		}
	}
	return a.c.archives.UpdateState(ctx, func(s *archive.State) error {
		if s.Owner != old.Owner {
			return errSuperseded
		}
		*s = archive.State{Owner: a.note.Series, CheckWanted: true}
		return nil
	})
}

// needsMarker reports whether the cluster's sections tie it to the destination with its marker.
func (t *task) needsMarker(state *archive.State) bool {
	hasOwn := func(l archive.Log) bool { return l.HasObjectsOf(state.Owner) }
	return state.Marker != 0 && !state.AcceptsMissing && slices.ContainsFunc(t.c.archives.Logs(), hasOwn)
}

// requireMarker pauses the archive and fails if backup.to is still that of the archive, but lacks its marker. That is
// most likely an unmounted directory. A point there would lack its archive, and vanish with the next mount. A check
// there would declare all points lost.
//
// At another backup.to the points go on while the operator copies the archive. So they do if the marker merely can't be
// read, as when a lifecycle rule has frozen it.
func (t *task) requireMarker(ctx context.Context) error {
	state := t.c.archives.State()
	missing := t.missMarker(ctx, t.retrying(), state)
	if missing == nil {
		return nil
	}
	err := t.updateState(ctx, func(s *archive.State) {
		if s.Marker == state.Marker && s.Pause != missing.Error() {
			s.Pause, s.CheckWanted = missing.Error(), true
		}
	})
	return cmp.Or(err, missing)
}

// missMarker returns nil or [archive.ErrNoMarker], by the rules of requireMarker.
func (t *task) missMarker(ctx context.Context, b bucket.Bucket, state *archive.State) error {
	if state.Owner != t.note.Series || state.To != t.settings().To || !t.needsMarker(state) {
		return nil
	}
	if err := archive.CheckMarker(ctx, b, state.Owner, state.Marker); errors.Is(err, archive.ErrNoMarker) {
		return err
	}
	return nil
}

// ofPoints returns the bucket from which to read restore points. A directory may be unmounted after requireMarker.
func (t *task) ofPoints() bucket.Bucket {
	if t.c.archives.State().Marker == 0 {
		return t.Bucket
	}
	return bucket.Witnessed(t.Bucket, func(ctx context.Context, b bucket.Bucket) error {
		return t.missMarker(ctx, b, t.c.archives.State())
	})
}

// findMarker pauses the archive unless this destination is the one that has its sections. While there are none, any will do.
func (a *attempt) findMarker(ctx context.Context) error {
	state, to := a.c.archives.State(), a.settings().To
	err := archive.ErrNoMarker
	if state.Marker != 0 {
		err = archive.CheckMarker(ctx, a.retrying(), state.Owner, state.Marker)
	}
	if err != nil && !errors.Is(err, archive.ErrNoMarker) {
		return err
	}
	isElsewhere := err != nil || state.To != to
	if isElsewhere && !a.needsMarker(state) {
		return a.putMarker(ctx, state)
	}
	return a.updateState(ctx, func(s *archive.State) {
		before := s.Pause
		switch {
		case s.Marker != state.Marker:
		case err != nil:
			s.Pause = err.Error()
		case s.To != to:
			s.Pause = movedPause
		default:
			s.Pause, s.AcceptsMissing = "", false
		}
		s.CheckWanted = s.CheckWanted || s.Pause != before
	})
}

func (a *attempt) putMarker(ctx context.Context, old *archive.State) error {
	rule, err := a.expiringRule(ctx, old.Owner)
	if err != nil {
		return err
	}
	token := a.c.newID() | 1
	if err := archive.PutMarker(ctx, a.Bucket, old.Owner, token); err != nil {
		return err
	}
	return a.updateState(ctx, func(s *archive.State) {
		if s.Marker == old.Marker {
			s.To, s.Marker, s.SeenBy = a.settings().To, token, []uint64{a.c.cfg.NodeID}
			s.Pause, s.Rule, s.SavedKeys = "", rule, ""
			s.AcceptsMissing, s.CheckWanted = false, true
		}
	})
}

// expiringRule returns "" unless the bucket shows a lifecycle rule that would take sections away.
func (t *task) expiringRule(ctx context.Context, owner string) (string, error) {
	if t.Lifecycle == nil {
		return "", nil
	}
	rule, err := t.Lifecycle.ExpiringRule(ctx, archive.Folder+owner+"/")
	if rule == "" {
		return "", err
	}
	return fmt.Sprintf("the bucket's lifecycle rule %.60q would expire or freeze the archive: remove it", rule), nil
}

// findRule notices soon that a rule is gone. A check looks for new ones.
func (a *attempt) findRule(ctx context.Context) error {
	state := a.c.archives.State()
	if state.Rule == "" {
		return nil
	}
	rule, err := a.expiringRule(ctx, state.Owner)
	if err != nil {
		return err
	}
	return a.updateState(ctx, func(s *archive.State) { s.Rule = rule })
}

// keepKeys makes a new key when one is due. A key is at the destination before it seals anything, so a restore to an
// earlier point finds it there.
func (a *attempt) keepKeys(ctx context.Context) error {
	catalog, recipients := a.c.archives, a.settings().Keys
	state, nowMs := catalog.State(), a.c.env.Now().UnixMilli()
	if state.Pause != "" {
		return nil
	}
	var key *archive.Key
	lifetime := lowered.Of(a.system).Duration(lowered.ArchiveKeyLifetime, keyLifetime)
	for _, k := range catalog.Keys() {
		age := time.Duration(nowMs-k.CreatedMs) * time.Millisecond
		if k.Owner == state.Owner && k.Recipients == recipients && age.Abs() < lifetime && (key == nil || k.ID == state.Key) {
			key = &k
		}
	}
	if key == nil {
		first, second := a.c.env.NewID(), a.c.env.NewID()
		key = &archive.Key{
			ID: a.c.newID() | 1, Owner: state.Owner, CreatedMs: nowMs, Recipients: recipients, Secret: slices.Concat(first[:], second[:]),
		}
		if err := catalog.AddKey(ctx, key); err != nil {
			return err
		}
	}
	ring := catalog.Keys()
	if ring.Find(key.ID) == nil {
		return errors.New("this node's copy of the metadata lags")
	}
	saved := fmt.Sprint(len(ring), " ", recipients)
	if state.SavedKeys != saved {
		if err := archive.SaveKeys(ctx, a.markedBy(state), state.Owner, ring, a.Recipients, recipients, a.c.newID()); err != nil {
			return fmt.Errorf("save the archive's keys: %w", err)
		}
	}
	return a.updateState(ctx, func(s *archive.State) { s.Key, s.SavedKeys = key.ID, saved })
}

// noteDeletedTopics starts the wait of their objects, which ends when this point has expired.
func (a *attempt) noteDeletedTopics(ctx context.Context) error {
	logs := slices.DeleteFunc(a.c.archives.Logs(), func(l archive.Log) bool {
		return l.DeletedAt != 0 || l.IsPurged || l.Err != nil || a.c.archives.HasTopic(l.Key)
	})
	return cmp.Or(a.c.each(ctx, len(logs), archivesAtOnce, func(i int) error {
		return a.c.archives.Update(ctx, logs[i].Key, archive.Fence{IsDeleted: true}, func(x *archive.Index) error {
			x.DeletedAt = a.note.Ticket
			return nil
		})
	})...)
}

// release lets the disks drop what the point knows to be archived, once a listing has shown those sections.
func (a *attempt) release(ctx context.Context) error {
	catalog := a.c.archives
	state := catalog.State()
	var logs []archive.Log
	for _, l := range a.logs {
		x, now := a.archives.known(l.Key, state.Owner), catalog.IndexOf(l.Key)
		if x != nil && now != nil && now.Generation == x.Generation && x.End.Offset > now.Released {
			logs = append(logs, archive.Log{Key: l.Key, Index: x})
		}
	}
	if len(logs) == 0 || state.WhyNoRemovals(a.Destination(a.system)) != "" {
		return nil
	}
	if err := a.checkWitnesses(ctx, state); err != nil {
		return err
	}
	return cmp.Or(a.c.each(ctx, len(logs), archivesAtOnce, func(i int) error {
		l := logs[i]
		survey, err := a.readerOf(a.markedBy(state), l).Survey(ctx, l.Released, []string{state.Owner})
		if err != nil {
			return fmt.Errorf("list the archive of %v: %w", l.Key, err)
		}
		if len(survey.Losses) > 0 {
			return a.noteLosses(ctx, l, survey.Losses)
		}
		return catalog.Update(ctx, l.Key, archive.Fence{}, func(x *archive.Index) error { x.Release(l.Index); return nil })
	})...)
}

// checkWitnesses fails if the destination may be a directory that only one node has.
func (a *attempt) checkWitnesses(ctx context.Context, state *archive.State) error {
	return a.do(ctx, func() error {
		able := slices.DeleteFunc(slices.Clone(a.scheduler.census), func(n policy.Node) bool { return !n.Silent && n.To != state.To })
		if a.scheduler.census == nil || len(state.SeenBy) < min(len(able), witnessesNeeded) {
			return errors.New("no other node has found the archive's marker yet: all nodes must reach the same storage at backup.to")
		}
		return nil
	})
}

// markedBy is retrying for the objects of archives.
func (t *task) markedBy(state *archive.State) bucket.Bucket {
	return retryingBucket{archive.Marked(t.Bucket, state.Owner, state.Marker), t.c}
}

func (t *task) readerOf(marked bucket.Bucket, l archive.Log) *archive.Reader {
	return &archive.Reader{Bucket: marked, Log: l.Key, Index: l.Index, Keys: t.c.archives.Keys}
}

func (t *task) noteLosses(ctx context.Context, l archive.Log, losses []*archive.LossError) error {
	for _, loss := range losses {
		if err := t.c.archives.NoteLoss(ctx, l, loss); err != nil {
			return err
		}
	}
	return nil
}

package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/backups/policy"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// sweepsPerKeep is how often expired points are deleted within the time that they are kept. A sweep
// lists the whole series.
const sweepsPerKeep = 64

// attempt writes one restore point. It repeats each step until that succeeds, so what it has uploaded is
// lost only if another node becomes the writer.
//
//  1. It takes the next ticket, and finds the point to follow.
//  2. It uploads snapshots for the groups that need one, makes a cut, and uploads the logs up to it (chains.go).
//     Then it adds the logs of topics (topics_point.go), as far as the destination has room (room.go).
//  3. It writes the manifest.
//  4. If no other attempt has begun, it notes the point. Every later attempt will follow it, so it may sweep,
//     and let the disks drop what the point knows to be archived (archive_release.go).
type attempt struct {
	*task
	token uint64

	previous points.Name
	writer   points.Writer
	chains   map[string]*points.Chain
	renewed  map[string]bool // the groups whose chains begin in this attempt
	logs     []*points.Log   // of topics; those of the previous point until saveTopics

	// These are for the compacted logs of a cluster that uses transactions (compaction.go).
	early          earlyLogs
	needsSecondCut bool

	// These are for a destination that is full (room.go). complete is the ticket of the last point without short logs, and
	// manifestBytes the size of the previous manifest.
	reserve              points.Reserve
	isFull, isReserveLow bool
	complete             uint64
	manifestBytes        int64
	// hasPurged means that the point needs no object with trimmed events.
	hasPurged bool

	archives archiveCut
}

func (a *attempt) run(ctx context.Context) {
	var cut *view
	var name points.Name
	for _, step := range []func() error{
		func() error { return a.claim(ctx) },
		func() error { return a.findPrevious(ctx) },
		func() error { return a.noteStarts(ctx) },
		func() (err error) { cut, err = a.cutWithArchives(ctx); return err },
		func() error { return a.saveTopics(ctx, cut) },
		func() (err error) { cut, err = a.repeatCut(ctx, cut); return err },
		func() error { return a.noteArchives(ctx) },
		func() (err error) { name, err = a.nameOf(ctx, cut); return err },
		func() error { return a.writer.Close(ctx, name, a.manifestOf(cut)) },
		func() error { return a.commit(ctx, name, cut) },
	} {
		if a.insist(ctx, step) != nil {
			return
		}
	}
	a.tendArchives(ctx)
	if a.note.Unswept {
		a.sweep(ctx, name, a.manifestOf(cut))
	}
}

func (a *attempt) noteError(ctx context.Context, text string) error {
	if text == a.note.Error {
		return nil
	}
	a.scheduler.log.Warn("restore point not written yet", zap.String("error", text))
	if a.note.Ticket == 0 {
		return nil
	}
	return a.update(ctx, func(n *note) { n.Error = text })
}

// ifLatest makes a change of the note depend on this attempt being the latest.
func (a *attempt) ifLatest(change func(*note)) func(*note) error {
	ticket := a.note.Ticket
	return func(n *note) error {
		if n.Ticket != ticket || ticket == 0 {
			return errSuperseded
		}
		change(n)
		return nil
	}
}

func (a *attempt) update(ctx context.Context, change func(*note)) error {
	return a.changeNote(ctx, a.ifLatest(change), nil)
}

// claim takes a ticket, and records the policy with it. It changes the policy only after a census of its own.
func (a *attempt) claim(ctx context.Context) error {
	s, counted := a.scheduler, false
	err := a.do(ctx, func() error {
		counted = s.duty.policy != s.note.Policy
		return nil
	})
	if err == nil && counted {
		err = a.takeCensus(ctx, consensus.NewQuery(&metadata.ListNodes{}))
	}
	if err != nil {
		return err
	}
	return a.changeNote(ctx, func(n *note) error {
		d := s.dutyBy(n)
		if d.writer != s.cfg.NodeID || d.policy != n.Policy && !counted {
			return errSuperseded
		}
		n.claim(a.token, d.policy, s.own.Encrypts())
		return nil
	}, nil)
}

func (a *attempt) keep() time.Duration { return cmp.Or(a.note.Policy.Keep, a.Keep) }

func (a *attempt) every() time.Duration { return cmp.Or(a.note.Policy.Every, a.Every) }

// findPrevious finds the point that this one follows, and continues its chains if it can.
func (a *attempt) findPrevious(ctx context.Context) error {
	if err := a.requireMarker(ctx); err != nil {
		return err
	}
	noted := a.note.newest()
	found, err := points.Manifests(ctx, a.ofPoints(), a.note.Series, noted.Ticket)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(found, func(p points.Point) bool {
		return p.String() != a.note.Point && !slices.Contains(a.note.Claims, p.Token)
	}) {
		// Somebody runs a copy of the data directories. Its logs have other entries at the same indexes.
		series := fmt.Sprintf("%s-%08x", a.note.Cluster, uint32(a.token))
		if err := a.update(ctx, func(n *note) { n.Series, n.Point = series, ""; n.moveOn() }); err != nil {
			return err
		}
		a.scheduler.log.Warn("another cluster with this id writes restore points, so those of this one go to a new folder", zap.String("folder", series))
		noted, found = points.Name{}, nil
	}
	if len(found) > 0 && found[len(found)-1].Ticket >= a.note.Ticket {
		return errSuperseded
	}
	a.previous, a.chains, a.renewed = noted, map[string]*points.Chain{}, map[string]bool{}
	a.logs = nil
	a.writer = points.Writer{Bucket: insistent{a.Bucket, a}, Series: a.note.Series, Ticket: a.note.Ticket, Token: a.token, Recipients: a.Recipients}
	a.writer.LogBucket = logBucket{a.destination(marginsBesideLogs), a}
	a.reserve = points.Reserve{Bucket: a.destination(marginsBesideState), Series: a.note.Series, Ticket: a.note.Ticket, Token: a.token}
	switch {
	case len(found) > 0:
		return a.continueFrom(ctx, found[len(found)-1])
	case a.note.hasPointHere():
		return a.noteLoss(ctx, manifestsGone)
	}
	return nil
}

// cannotContinue reports whether an error about a point means that the next one begins new chains.
func cannotContinue(err error) bool {
	return points.IsLoss(err) || errors.Is(err, points.ErrNewerFormat)
}

// continueFrom takes over the chains of a point, unless there is a reason to begin new ones.
func (a *attempt) continueFrom(ctx context.Context, last points.Point) error {
	a.previous = last.Name
	a.manifestBytes = last.Size
	a.complete = last.Complete
	before, err := points.Open(ctx, a.ofPoints(), last)
	if err == nil && !hasShortLogs(before.Logs) {
		a.complete = last.Ticket
	}
	switch {
	case cannotContinue(err):
		return a.noteLoss(ctx, oneLine(err))
	case err != nil && a.isRenewalOrdered(ctx):
		return nil
	case err != nil:
		return err
	case len(before.Recipients) > 0 && len(a.EncryptTo) == 0:
		return a.mayEndEncryption(ctx)
	case policy.TargetOf(a.To, before.Recipients) != a.settings().Target: // one key opens all of a point
		return nil
	}
	if last.Ticket > a.note.Logs.Renew {
		a.logs = before.Logs
	}
	if last.Ticket > a.note.Logs.brokenThrough() && points.IsLoss(before.ProbeLogs(ctx)) { // a check finds all that is lost
		if err := a.update(ctx, func(n *note) { n.Checks.Wanted = true }); err != nil {
			return err
		}
	}
	if last.Ticket <= a.note.Renew {
		return nil
	}
	if err := before.Probe(ctx); points.IsLoss(err) { // other errors are left to the checks
		return a.noteLoss(ctx, oneLine(err))
	}
	before.DropLongChains()
	if last.Ticket <= a.note.Wiped.Through {
		wiped := a.note.Wiped.Scope.Members()
		if before.Chains, err = before.CarryOver(ctx, &a.writer, wiped.Has, wiped.HasAnyOf); points.IsLoss(err) {
			return a.noteLoss(ctx, oneLine(err))
		} else if err != nil {
			return err
		}
	}
	for _, chain := range before.Chains {
		a.chains[chain.Group] = chain
	}
	return nil
}

// isRenewalOrdered lets an operator get past a manifest that the bucket keeps refusing.
func (a *attempt) isRenewalOrdered(ctx context.Context) bool {
	var latest note
	err := a.do(ctx, func() error { latest = a.scheduler.note; return nil })
	return err == nil && latest.Renew >= a.previous.Ticket && !latest.Policy.IsZero()
}

// mayEndEncryption also protects a series of feature level 4, whose note doesn't say that it is encrypted.
func (a *attempt) mayEndEncryption(ctx context.Context) error {
	return a.do(ctx, func() error {
		if s := a.scheduler; s.note.Waived || s.census.AllHave(s.own.Target) {
			return nil
		}
		return policy.ErrUnencrypted
	})
}

// noteLoss records that the previous point is broken. A check then finds out which others are.
func (a *attempt) noteLoss(ctx context.Context, reason string) error {
	broken := a.previous.Span()
	return a.update(ctx, func(n *note) {
		n.addBroken(reason, broken)
		n.Renew, n.Checks.Wanted = max(n.Renew, broken.Through), true
	})
}

// insistent is a bucket whose writes fail only when the attempt ends.
type insistent struct {
	bucket.Bucket
	attempt *attempt
}

func (b insistent) Put(ctx context.Context, name string, data []byte) error {
	if err := b.attempt.insist(ctx, func() error { return b.attempt.putState(ctx, name, data) }); err != nil {
		return errors.Join(errSuperseded, err)
	}
	b.attempt.scheduler.meters.uploaded.Add(uint64(len(data)))
	return nil
}

// sweepIsDue reports whether points expire with a new one, and their objects are deleted after it.
func (a *attempt) sweepIsDue(next points.Name) bool {
	period := max(a.keep()/sweepsPerKeep, 1)
	givesUp := next.Skips || next.Outlived() != a.note.Logs.Outlived
	return a.note.Unswept || givesUp || next.Elapsed/period != a.previous.Elapsed/period
}

func (a *attempt) nameOf(ctx context.Context, cut *view) (points.Name, error) {
	name := points.Name{
		Ticket: a.note.Ticket, Previous: a.previous.Ticket, Oldest: a.previous.Oldest, Elapsed: cut.elapsed,
		Time: cut.time.UTC().Truncate(time.Millisecond), Token: a.token,
	}
	a.markShort(&name)
	if !a.sweepIsDue(name) {
		return name, nil
	}
	manifests, err := points.Manifests(ctx, a.Bucket, a.note.Series, name.Oldest)
	if err == nil {
		name.Oldest = points.OldestKept(manifests, name, a.keep())
	}
	return name, err
}

func (a *attempt) manifestOf(cut *view) *points.Manifest {
	m := &points.Manifest{
		ClusterID: a.note.Cluster, ClusterName: a.ClusterName, NodeID: a.c.cfg.NodeID, Voters: cut.voters, Recipients: a.EncryptTo, SilentNodes: cut.silent,
		Logs: a.logs,
	}
	for _, mark := range cut.marks {
		m.Chains = append(m.Chains, a.chains[mark.name])
	}
	return m
}

func (a *attempt) commit(ctx context.Context, name points.Name, cut *view) error {
	sweeps, saved := a.sweepIsDue(name), a.manifestOf(cut).Chains
	topics, short := summarize(a.logs)
	err := a.changeNote(ctx, a.ifLatest(func(n *note) {
		if !n.Unswept { // otherwise the error may be that of a sweep, which fails again
			n.Error = ""
		}
		n.Point, n.Claims, n.Unswept = name.String(), nil, sweeps
		n.Logs.Topics, n.Logs.Short = topics, short
		n.Logs.Upload = client.BackupUpload{}
		n.Logs.onPoint(name, a.isFull)
		if a.hasPurged {
			n.Logs.Purged = name.Elapsed
		}
		n.Waived = n.Waived && n.Renew >= n.Ticket // it is meant for the next attempt
	}), func() {
		s := a.scheduler
		s.seenAt, s.madeAt = cut.at, cut.at
		s.meters.points.Add(1)
		s.log.Debug("restore point written", zap.Uint64("point", name.Ticket))
	})
	if err == nil {
		a.c.releaseLogs(saved)
	}
	return err
}

// sweep tries once, so that a bucket that refuses deletes still gets its points.
func (a *attempt) sweep(ctx context.Context, name points.Name, m *points.Manifest) {
	var doubtful points.Spans
	// If only the listing of the manifests met an unmounted directory, no older point would seem to need its objects.
	err := bucket.Pin(a.Bucket, func(pinned bucket.Bucket) (err error) {
		doubtful, err = points.Sweep(ctx, pinned, points.Point{Series: a.note.Series, Name: name}, m)
		return err
	})
	if ctx.Err() != nil {
		return
	}
	text := ""
	if err != nil {
		a.scheduler.meters.errors.Add(1)
		text = "expire old points: " + oneLine(err)
		if text != a.note.Error {
			a.scheduler.log.Warn("restore points not expired", zap.Error(err))
		}
	}
	// After a failure the note stays unswept, so the next attempt sweeps again.
	_ = a.update(ctx, func(n *note) {
		n.Unswept, n.Error = err != nil, text
		if err == nil {
			n.Logs.Outlived = name.Outlived()
		}
		n.Checks.Wanted = n.Checks.Wanted || len(doubtful.Since(n.Losses.Since).Without(n.Losses.Broken...)) > 0
	})
}

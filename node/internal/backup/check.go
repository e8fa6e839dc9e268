package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
)

const (
	// checksPerKeep is how often all points are read within the time that they are kept.
	checksPerKeep = 7
	// recordInterval is how often a check records its progress, so that another node can continue it.
	recordInterval = time.Minute
	// refusalsMax is how often in a row a bucket that otherwise works may refuse an object before that counts as lost.
	refusalsMax = 10

	manifestsGone = "manifests are missing: they were deleted, or the nodes don't all reach the same storage at backup.to"
)

// check reads all that the kept points need, the newest point first. It runs beside the attempts, so it
// never delays a point. An object that a sweep deletes meanwhile looks lost, but the note ignores points
// that have expired.
type check struct {
	*task
	checker points.Checker

	found      findings
	recordedAt time.Duration
}

// findings are the results of a check that are not in the note yet.
type findings struct {
	intact, broken points.Spans
	reason         string
	// inherited, if not zero, reaches from a point that has lost an extent to a newest one that needs it too.
	inherited points.Span
	// inChains means that such an extent belongs to a group, and inLogs has the objects of those that belong to topics.
	inChains bool
	inLogs   []string
}

func (k *check) run(ctx context.Context) {
	k.checker.Bucket = patientBucket{k.ofPoints(), k}
	var kept []points.Point
	for _, step := range []func() error{
		func() error { return k.claim(ctx) },
		func() (err error) { kept, err = k.list(ctx); return err },
		func() error { return k.readAll(ctx, kept) },
		func() error { return k.finish(ctx) },
	} {
		if k.insist(ctx, step) != nil {
			return
		}
	}
}

// claim begins a check, or takes over one that is unfinished.
func (k *check) claim(ctx context.Context) error {
	s := k.scheduler
	k.recordedAt = s.env.Boot()
	return k.changeNote(ctx, func(n *note) error {
		if !s.mayCheck(n) {
			return errSuperseded
		}
		c := &n.Checks
		c.Round++
		if c.Next == 0 {
			c.Next, c.Began, c.Wanted = n.newest().Ticket, s.elapsedAt(n.newest(), s.env.Boot()), false
		}
		return nil
	}, nil)
}

func (k *check) update(ctx context.Context, change func(*note)) error {
	round := k.note.Checks.Round
	return k.changeNote(ctx, func(n *note) error {
		if n.Checks.Round != round || round == 0 {
			return errSuperseded
		}
		change(n)
		return nil
	}, nil)
}

func (k *check) noteError(ctx context.Context, text string) error {
	if text == k.note.Checks.Error {
		return nil
	}
	k.scheduler.log.Warn("restore points not checked yet", zap.String("error", text))
	return k.update(ctx, func(n *note) { n.Checks.Error = text })
}

// list returns the kept points, and finds those whose manifests are gone.
func (k *check) list(ctx context.Context) ([]points.Point, error) {
	if err := k.requireMarker(ctx); err != nil {
		return nil, err
	}
	newest := k.note.newest()
	kept, err := points.Kept(ctx, k.ofPoints(), k.note.Series, newest)
	if gaps := points.Gaps(kept).Since(k.note.Losses.Since); len(gaps) > 0 {
		k.found = findings{broken: gaps, reason: manifestsGone}
	}
	return kept, err
}

func (k *check) readAll(ctx context.Context, kept []points.Point) error {
	for i, p := range slices.Backward(kept) {
		if p.Ticket > k.note.Checks.Next || p.Ticket < k.note.newest().Oldest {
			continue
		}
		v, err := k.checker.Check(ctx, p)
		switch {
		case errors.Is(err, points.ErrNewerFormat): // a damaged version looks the same, and this program can restore neither
			v.Loss = err
		case err != nil:
			return err
		}
		if v.Loss == nil {
			k.found.intact = k.found.intact.With(p.Span())
		} else {
			k.found.broken = k.found.broken.With(p.Span())
			if k.found.reason == "" || !k.note.Losses.Broken.Has(p.Ticket) { // a known loss must not be blamed for a new one
				k.found.reason = oneLine(v.Loss)
			}
		}
		if v.NewLoss {
			if err := k.insist(ctx, func() error { return k.findHeirs(ctx, p) }); err != nil {
				return err
			}
		}
		if i > 0 && k.hasNews(v) {
			if err := k.insist(ctx, func() error { return k.record(ctx, p.Ticket-1) }); err != nil {
				return err
			}
			if len(k.note.Losses.Broken) > 0 {
				_, _ = points.Mark(ctx, k.Bucket, k.note.Series, k.note.Losses.Broken) // finish insists on it
			}
		}
	}
	return nil
}

// hasNews reports whether the findings should be recorded before the check goes on.
func (k *check) hasNews(v points.Verdict) bool {
	isFirstLoss := v.NewLoss && len(k.note.Losses.Broken) == 0
	return isFirstLoss || k.found.inherited.Through != 0 || k.note.Checks.Error != "" || k.scheduler.env.Boot()-k.recordedAt >= recordInterval
}

// openNewest reads the manifest of the point that is the newest by now.
func (k *check) openNewest(ctx context.Context) (*points.Reader, error) {
	var newest points.Name
	if err := k.do(ctx, func() error { newest = k.scheduler.newest; return nil }); err != nil {
		return nil, err
	}
	found, err := points.Manifests(ctx, k.ofPoints(), k.note.Series, newest.Ticket)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, points.ErrMissing
	}
	return points.Open(ctx, k.ofPoints(), found[0])
}

// findHeirs finds out whether the points that were written since a point share what it has lost.
func (k *check) findHeirs(ctx context.Context, p points.Point) error {
	newest, err := k.openNewest(ctx)
	if cannotContinue(err) {
		return nil
	}
	if err != nil {
		return err
	}
	inChains := k.checker.LossIn(newest.Manifest) != nil
	if inLogs, _ := k.checker.LossInLogs(newest.Manifest); inChains || len(inLogs) > 0 {
		k.found.inherited = points.Span{From: p.Ticket, Through: newest.Point.Ticket}
		k.found.inChains, k.found.inLogs = inChains, inLogs
	}
	return nil
}

func (f findings) addTo(n *note) {
	if !n.Checks.Wanted { // otherwise an attempt may know better
		n.Losses.Broken = n.Losses.Broken.Without(f.intact...)
	}
	n.addBroken(f.reason, f.broken...)
	if len(f.inLogs) > 0 {
		n.Logs.addLost(f.inLogs, f.inherited.Through, n.Ticket)
		n.addBroken(f.reason, points.Span{From: f.inherited.From, Through: n.Logs.brokenThrough()})
	}
	if !f.inChains {
		return
	}
	if n.Renew < f.inherited.Through {
		n.Renew = n.Ticket // an attempt that is under way continues the same chains
	}
	n.addBroken(f.reason, points.Span{From: f.inherited.From, Through: n.Renew})
}

func (k *check) record(ctx context.Context, next uint64) error {
	found := k.found
	err := k.update(ctx, func(n *note) {
		found.addTo(n)
		n.Checks.Next, n.Checks.Error = next, ""
	})
	if err == nil {
		k.found, k.recordedAt = findings{}, k.scheduler.env.Boot()
	}
	return err
}

// finish makes the markers in the bucket agree with the note.
func (k *check) finish(ctx context.Context) error {
	if len(k.found.broken) > 0 || len(k.found.intact) > 0 && len(k.note.Losses.Broken) > 0 {
		if err := k.record(ctx, k.note.Checks.Next); err != nil {
			return err
		}
	}
	outdated, err := points.Mark(ctx, k.Bucket, k.note.Series, k.note.Losses.Broken)
	if err != nil {
		return fmt.Errorf("mark the broken points: %w", err)
	}
	now := k.scheduler.env.Now().Unix()
	err = k.update(ctx, func(n *note) { n.Checks.Next, n.Checks.Ended, n.Checks.Error = 0, now, "" })
	if err == nil && len(outdated) > 0 {
		_ = k.Bucket.Delete(ctx, outdated) // the next check tries again, and a sweep reports a bucket that refuses
	}
	return err
}

// patientBucket repeats a read that fails, so that a check doesn't have to start over.
type patientBucket struct {
	bucket.Bucket
	check *check
}

func (b patientBucket) Get(ctx context.Context, name string, offset, length int64) (data []byte, loss error) {
	refusals := 0
	if err := b.check.insist(ctx, func() (err error) {
		data, err = b.Bucket.Get(ctx, name, offset, length)
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			loss = err
			return nil
		}
		refusals++
		if _, outage := b.check.openNewest(ctx); outage != nil {
			refusals = 0
		}
		if refusals < refusalsMax {
			return err
		}
		data, loss = nil, fmt.Errorf("%s: %w: it can't be read, though others can: %w", name, points.ErrDamaged, err)
		return nil
	}); err != nil {
		return nil, errors.Join(errSuperseded, err)
	}
	b.check.scheduler.meters.checked.Add(uint64(len(data)))
	return data, loss
}

package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

const (
	// patience is for how long a step may fail before the status says so, unless points are due more often.
	patience = 10 * time.Second
	// sweepsPerKeep is how often expired points are deleted within the time that they are kept. A sweep
	// lists the whole series.
	sweepsPerKeep = 64
	errorBytesMax = 400
)

var errSuperseded = errors.New("another attempt has begun")

// attempt writes one restore point. It runs outside of the actor, because it waits for the bucket, and
// sends the actor a job for all that it asks of the cluster. It repeats each step until that succeeds, so
// what it has uploaded is lost only with the leadership.
//
//  1. It takes the next ticket, and finds the point to follow.
//  2. It uploads snapshots for the groups that need one, makes a cut, and uploads the logs up to it (chains.go).
//  3. It writes the manifest.
//  4. If no other attempt has begun, it notes the point. Every later attempt will follow it, so it may sweep.
type attempt struct {
	*Schedule
	scheduler *scheduler // only jobs may use what changes in it
	c         *collector // the same
	system    *actor.ActorSystem
	actor     *actor.PID
	token     uint64

	note     note // as this attempt has last written it
	previous points.Name
	writer   points.Writer
	chains   map[string]*points.Chain
	renewed  map[string]bool // the groups whose chains begin in this attempt
}

func (a *attempt) run(ctx context.Context) {
	var cut *view
	var name points.Name
	for _, step := range []func() error{
		func() error { return a.claim(ctx) },
		func() error { return a.findPrevious(ctx) },
		func() (err error) { cut, err = a.extendChains(ctx); return err },
		func() (err error) { name, err = a.nameOf(ctx, cut); return err },
		func() error { return a.writer.Close(ctx, name, a.manifestOf(cut)) },
		func() error { return a.commit(ctx, name, cut) },
	} {
		if a.insist(ctx, step) != nil {
			return
		}
	}
	if a.note.Unswept {
		a.sweep(ctx, name, a.manifestOf(cut))
	}
}

// do runs a job in the actor, and waits for it.
func (a *attempt) do(ctx context.Context, run func(actor.Context, func(error))) error {
	return a.await(ctx, &job{a, run})
}

func (a *attempt) await(ctx context.Context, job any) error {
	answer, err := live.Ask(ctx, a.system, a.actor, job)
	if done, ok := answer.(*jobDone); ok {
		return done.err
	}
	return errors.Join(errSuperseded, err)
}

// insist repeats a step until it succeeds or the attempt has to end.
func (a *attempt) insist(ctx context.Context, step func() error) error {
	env, pauses := a.scheduler.env, backoff.Policy{Min: 100 * time.Millisecond, Max: min(a.Every, 30*time.Second)}
	began := env.Boot()
	for pause := pauses.Min; ; pause = pauses.After(pause) {
		err := step()
		if err == nil || errors.Is(err, errSuperseded) || ctx.Err() != nil {
			return err
		}
		a.scheduler.meters.errors.Add(1)
		if text := oneLine(err); text != a.note.Error && env.Boot()-began >= min(patience, a.Every) {
			a.scheduler.log.Warn("restore point not written yet", zap.Error(err))
			if err := a.update(ctx, func(n *note) { n.Error = text }); errors.Is(err, errSuperseded) && a.note.Ticket != 0 {
				return err
			}
		}
		if err := live.Sleep(ctx, a.system, pause); err != nil {
			return err
		}
	}
}

func oneLine(err error) string {
	text := strings.Join(strings.Fields(err.Error()), " ")
	return strings.ToValidUTF8(text[:min(len(text), errorBytesMax)], "")
}

func (a *attempt) changeNote(ctx context.Context, change func(*note) error, written func(actor.Context)) error {
	var next note
	err := a.do(ctx, func(ctx actor.Context, done func(error)) {
		a.c.changeNote(ctx, change, func(n *note, err error) {
			if err == nil {
				next = *n
				a.scheduler.observe(n)
				written(ctx)
			}
			done(err)
		})
	})
	if err == nil {
		a.note = next
	}
	return err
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
	return a.changeNote(ctx, a.ifLatest(change), func(actor.Context) {})
}

func (a *attempt) claim(ctx context.Context) error {
	return a.changeNote(ctx, func(n *note) error {
		n.Ticket++
		n.Claims = append(n.Claims[max(len(n.Claims)+1-claimsMax, 0):], a.token)
		return nil
	}, func(actor.Context) {})
}

// findPrevious finds the point that this one follows, and continues its chains if it can.
func (a *attempt) findPrevious(ctx context.Context) error {
	noted := a.note.newest()
	found, err := points.Manifests(ctx, a.Bucket, a.note.Series, noted.Ticket)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(found, func(p points.Point) bool {
		return p.String() != a.note.Point && !slices.Contains(a.note.Claims, p.Token)
	}) {
		// Somebody runs a copy of the data directories. Its logs have other entries at the same indexes.
		series := fmt.Sprintf("%s-%08x", a.note.Cluster, uint32(a.token))
		if err := a.update(ctx, func(n *note) { n.Series, n.Point = series, "" }); err != nil {
			return err
		}
		a.scheduler.log.Warn("another cluster with this id writes restore points, so those of this one go to a new folder", zap.String("folder", series))
		noted, found = points.Name{}, nil
	}
	if len(found) > 0 && found[len(found)-1].Ticket >= a.note.Ticket {
		return errSuperseded
	}
	a.previous, a.chains, a.renewed = noted, map[string]*points.Chain{}, map[string]bool{}
	a.writer = points.Writer{Bucket: insistent{a.Bucket, a}, Series: a.note.Series, Ticket: a.note.Ticket, Token: a.token, Recipients: a.Recipients}
	if len(found) == 0 { // the destination is a new one, or has lost the point
		return nil
	}
	last := found[len(found)-1]
	a.previous = last.Name
	before, err := points.Open(ctx, a.Bucket, last)
	switch {
	case errors.Is(err, points.ErrMissing) || errors.Is(err, points.ErrDamaged) || errors.Is(err, points.ErrNewerFormat):
		a.scheduler.log.Warn("the last restore point can't be read, so the next one has new snapshots of all groups", zap.Error(err))
	case err != nil:
		return err
	case !a.note.Incomplete && slices.Equal(before.Recipients, a.EncryptTo): // one key opens all of a point
		for _, chain := range before.Chains {
			a.chains[chain.Group] = chain
		}
	}
	return nil
}

// insistent is a bucket whose writes fail only when the attempt ends.
type insistent struct {
	bucket.Bucket
	attempt *attempt
}

func (b insistent) Put(ctx context.Context, name string, data []byte) error {
	if err := b.attempt.insist(ctx, func() error { return b.Bucket.Put(ctx, name, data) }); err != nil {
		return errors.Join(errSuperseded, err)
	}
	b.attempt.scheduler.meters.uploaded.Add(uint64(len(data)))
	return nil
}

// sweepIsDue reports whether points expire with a new one, and their objects are deleted after it.
func (a *attempt) sweepIsDue(next points.Name) bool {
	period := max(a.Keep/sweepsPerKeep, 1)
	return a.note.Unswept || next.Elapsed/period != a.previous.Elapsed/period
}

func (a *attempt) nameOf(ctx context.Context, cut *view) (points.Name, error) {
	name := points.Name{
		Ticket: a.note.Ticket, Previous: a.previous.Ticket, Oldest: a.previous.Oldest, Elapsed: cut.elapsed,
		Time: cut.time.UTC().Truncate(time.Millisecond), Token: a.token,
	}
	if !a.sweepIsDue(name) {
		return name, nil
	}
	manifests, err := points.Manifests(ctx, a.Bucket, a.note.Series, name.Oldest)
	if err == nil {
		name.Oldest = points.OldestKept(manifests, name, a.Keep)
	}
	return name, err
}

func (a *attempt) manifestOf(cut *view) *points.Manifest {
	m := &points.Manifest{
		ClusterID: a.note.Cluster, ClusterName: a.ClusterName, NodeID: a.c.cfg.NodeID, Voters: cut.voters, Recipients: a.EncryptTo, SilentNodes: cut.silent,
	}
	for _, mark := range cut.marks {
		m.Chains = append(m.Chains, a.chains[mark.name])
	}
	return m
}

func (a *attempt) commit(ctx context.Context, name points.Name, cut *view) error {
	sweeps := a.sweepIsDue(name)
	return a.changeNote(ctx, a.ifLatest(func(n *note) {
		if !n.Unswept { // otherwise the error may be that of a sweep, which fails again
			n.Error = ""
		}
		n.Point, n.Claims, n.Incomplete, n.Unswept = name.String(), nil, false, sweeps
	}), func(ctx actor.Context) {
		s := a.scheduler
		s.seenAt, s.madeAt, s.dueAt = cut.at, cut.at, cut.at+a.Every
		s.meters.points.Add(1)
		s.log.Debug("restore point written", zap.Uint64("point", name.Ticket))
		a.c.releaseLogs(ctx, cut.marks)
	})
}

// sweep tries once, so that a bucket that refuses deletes still gets its points.
func (a *attempt) sweep(ctx context.Context, name points.Name, m *points.Manifest) {
	incomplete, err := points.Sweep(ctx, a.Bucket, points.Point{Series: a.note.Series, Name: name}, m)
	if ctx.Err() != nil {
		return
	}
	text := ""
	if err != nil {
		a.scheduler.meters.errors.Add(1)
		if text = "expire old points: " + oneLine(err); incomplete {
			text = oneLine(err)
		}
		if text != a.note.Error {
			a.scheduler.log.Warn("restore points not expired", zap.Error(err))
		}
	}
	// After a failure the note stays unswept, so the next attempt sweeps again.
	_ = a.update(ctx, func(n *note) { n.Unswept, n.Incomplete, n.Error = err != nil, incomplete, text })
}

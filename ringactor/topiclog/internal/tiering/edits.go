package tiering

import (
	"context"
	"math"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
)

// Each step of a log's start is a write to the metadata, and perhaps a download. So the retention lets a log exceed its
// limits by one part in slackParts, but looks at least every longestPause, and at most every shortestPause.
const (
	slackParts                  = 32
	shortestPause, longestPause = 5 * time.Second, time.Hour
)

// nextEdit returns the next change of an index that needs no bucket, or nil. x is nil if there is no index yet.
func (a *archiver) nextEdit(p *tiered, x *archive.Index, state *archive.State) work {
	r := p.Replica
	switch {
	case x == nil && r.Limits.IsTiered():
		return a.create(r, state.Owner)
	case x == nil || x.Err != nil:
		return nil
	case r.TrimTo > x.Start:
		return a.edit(r, func(x *archive.Index) error { x.RaiseStart(r.TrimTo); return nil })
	case r.Revision != x.Revision:
		return nil
	case !x.IsConnected(state.Owner, r.Disks):
		return a.connect(r, state.Owner)
	}
	expired := x.Expired(a.retentionOf(&r))
	if r.Expired > max(x.Start, expired) && a.hasPassed(p.expiredAt, pauseFor(&r, x)) {
		p.expiredAt, expired = a.env.Boot(), r.Expired
	}
	if expired <= x.Start {
		return nil
	}
	return a.expire(r, func(x *archive.Index) { x.RaiseStart(expired) })
}

// edit changes an index only while the replica still leads.
func (n *Node) edit(r Replica, change func(*archive.Index) error) work {
	return func(ctx context.Context) error { return n.Update(ctx, r.Log, archive.Fence{Epoch: r.Epoch}, change) }
}

// expire is edit for the retention, which an operator may just have raised.
func (n *Node) expire(r Replica, change func(*archive.Index)) work {
	return n.edit(r, func(x *archive.Index) error {
		limits, _ := logsettings.Parse(n.view.Table().State.Topic(r.Log.Topic).SettingsMap())
		if limits.MaxAge != r.Limits.MaxAge || limits.MaxBytes != r.Limits.MaxBytes {
			return archive.ErrChanged
		}
		change(x)
		return nil
	})
}

// create gives a log its index. A restore may have gone back to before the topic was tiered, and kept disks that have
// since dropped events. So a restored cluster first looks whether its ancestors have archived what precedes the disks.
func (a *archiver) create(r Replica, owner string) work {
	start, nowMs := r.Disks.Start, a.nowMs()
	return func(ctx context.Context) error {
		x := &archive.Index{Topic: r.Log.Topic, Owner: owner, Start: start.Offset, End: start, Released: start.Offset}
		if start.Offset > 0 && len(a.Keys().Ancestors(owner)) > 0 {
			chain, err := a.Reader(r.Log, x).Relist(ctx, 0, start)
			if err != nil {
				return err
			}
			if len(chain) > 0 {
				x.Start, x.End = chain[0].From.Offset, chain[0].From
				x.Bridge(owner, start, nowMs)
			}
		}
		return a.Create(ctx, r.Log, archive.Fence{Epoch: r.Epoch}, x)
	}
}

func (a *archiver) connect(r Replica, owner string) work {
	nowMs, hasBridged := a.nowMs(), false
	connect := a.edit(r, func(x *archive.Index) error {
		if x.Revision != r.Revision {
			return archive.ErrChanged
		}
		hasBridged = x.Connect(owner, r.Disks, nowMs)
		return nil
	})
	return func(ctx context.Context) error {
		if err := connect(ctx); err != nil || !hasBridged {
			return err
		}
		return a.UpdateState(ctx, func(s *archive.State) error { s.CheckWanted = true; return nil })
	}
}

// retentionOf goes by the clocks of a majority.
func (a *archiver) retentionOf(r *Replica) archive.Retention {
	keep := archive.KeepAll
	if now, ok := a.view.Time().ForExpiry(a.env); ok && r.Limits.MaxAge > 0 {
		keep.BeforeMs = now.Add(-r.Limits.MaxAge).UnixMilli()
	}
	if r.Limits.MaxBytes > 0 {
		keep.KeepBytes = r.Limits.MaxBytes - r.PendingBytes
	}
	return keep
}

func isTooLarge(r *Replica, x *archive.Index) bool {
	limit := r.Limits.MaxBytes
	return limit > 0 && x.Bytes()+r.PendingBytes-limit > limit/slackParts
}

func pauseFor(r *Replica, x *archive.Index) time.Duration {
	if isTooLarge(r, x) {
		return shortestPause
	}
	return min(max(r.Limits.MaxAge/slackParts, shortestPause), longestPause)
}

// nextExpiry returns the work that moves a log's start to the exact batch, or nil. It also learns when the next is due.
func (a *archiver) nextExpiry(p *tiered, x *archive.Index) work {
	r, keep := p.Replica, a.retentionOf(&p.Replica)
	hasFailed := p.jobs[expiring].failure != nil
	isTooOld := keep.BeforeMs != math.MinInt64 && x.OldestMs < keep.BeforeMs
	isDue := isTooOld || (x.OldestMs == 0 || isTooLarge(&r, x)) && (r.Report != p.measured || hasFailed)
	if !x.HasSections() || !isDue || !a.hasPassed(p.measuredAt, pauseFor(&r, x)) {
		return nil
	}
	p.measuredAt, p.measured = a.env.Boot(), r.Report
	return func(ctx context.Context) error {
		change, err := a.Reader(r.Log, x).Expire(ctx, keep)
		if err != nil {
			return err
		}
		return a.expire(r, change)(ctx)
	}
}

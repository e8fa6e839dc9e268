package worlds_test

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// This file has the operators of TestWorkflows. They disturb runs at random, but help a run only if its status
// asks for that. So a run that hangs silently fails the seed.

type operatorAction string

const (
	doCancel operatorAction = "cancel"
	doKill   operatorAction = "kill"
	doRetry  operatorAction = "retry"
	doRewind operatorAction = "rewind"
	doPause  operatorAction = "pause"
	doPurge  operatorAction = "purge"
	doDrop   operatorAction = "drop"
)

type keyPause struct {
	kind, key string
	until     time.Duration
}

// aimAt may bring the action for a run or its parent forward, so that it meets a payment that has just begun.
func (f *flows) aimAt(r *flowRun) {
	if target := pick(f.rand, r, r.root, nil, nil); target != nil {
		f.later(f.upTo(400*time.Millisecond), func() { f.interfere(target) })
	}
}

func (f *flows) interfere(r *flowRun) {
	if r.action == "" || r.disturbed {
		return
	}
	r.disturbed = true
	kind, tries := f.flowOf(r).Name, 0
	r.suffer(r.action)
	if r.action == doCancel || r.action == doKill {
		r.ending = r.action
	}
	f.repeat(func(ctx context.Context, n *node.Node) error {
		tries++
		switch {
		case tries > 3:
			return nil
		case r.action == doCancel:
			return f.flowOf(r).Run(n, r.id).Cancel(ctx)
		case r.action == doKill:
			return f.flowOf(r).Run(n, r.id).Kill(ctx)
		case r.action == doPause:
			return f.pause(ctx, n, r, kind, r.id)
		case r.action == doPurge:
			return f.purge(ctx, n, r, kind)
		}
		return dropAnyWork(ctx, n, f.rand, kind, r.id)
	}, func() { f.attend(r) })
}

func setKeyPause(ctx context.Context, n *node.Node, kind, key string, paused bool) error {
	k, err := ringactor.Inspect(ctx, n, kind)
	if err == nil {
		_, err = k.SetPause(ctx, key, paused)
	}
	return err
}

func (f *flows) pause(ctx context.Context, n *node.Node, r *flowRun, kind, key string) error {
	r.resumeAt(kind, key, f.Now()+f.upTo(3*time.Second))
	return setKeyPause(ctx, n, kind, key, true)
}

func (f *family) resumeAt(kind, key string, at time.Duration) {
	others := slices.DeleteFunc(slices.Clone(f.pauses), func(p keyPause) bool { return p.kind == kind && p.key == key })
	f.pauses = append(others, keyPause{kind, key, at})
}

// resumeKeys is part of every visit, because a late request or a backup can bring a pause back.
func (v *visit) resumeKeys(ctx context.Context) error {
	for _, p := range v.r.pauses {
		if v.f.Now() < p.until {
			continue
		}
		if err := setKeyPause(ctx, v.n, p.kind, p.key, false); err != nil {
			return err
		}
	}
	return nil
}

func (f *flows) purge(ctx context.Context, n *node.Node, r *flowRun, kind string) error {
	r.resumeAt(kind, r.id, f.Now()+3*time.Second) // an interrupted purge leaves the key paused
	senders := func() ([]string, error) { return []string{f.books.Name, f.app.main.Name, f.app.part.Name}, nil }
	for cursor, more := "", true; more; more = cursor != "" {
		k, err := ringactor.Inspect(ctx, n, kind)
		if err != nil {
			return err
		}
		page, err := k.Purge(r.id, false, senders).Continue(ctx, cursor)
		if err != nil {
			return err
		}
		cursor = page.Next
	}
	return nil
}

// dropAnyWork drops any one piece of a key's pending work.
func dropAnyWork(ctx context.Context, n *node.Node, r *rand.Rand, kind, key string) error {
	k, err := ringactor.Inspect(ctx, n, kind)
	if err != nil {
		return err
	}
	var ids []string
	for _, place := range []string{"", "calls"} {
		page, err := k.Select(key, place, "").Pending(ctx, false, "", 0)
		if err != nil {
			return err
		}
		for _, work := range page.Pending {
			ids = append(ids, work.ID)
		}
	}
	if len(ids) > 0 {
		_, err = k.ResolveOne(ctx, true, pick(r, ids...))
	}
	return err
}

// helpOpenRun gives a parked run a way forward or out, and ends a run that is meant to end.
func (v *visit) helpOpenRun(ctx context.Context) error {
	f, r := v.f, v.r
	if r.startedBy == opBound && f.mayLoseCalls(r) { // its parent may no longer know it
		r.ending = cmp.Or(r.ending, doCancel)
	}
	if v.status.Phase != workflow.Parked {
		return v.end(ctx)
	}
	invalid := r.Operations[len(r.Operations)-1].is(opInvalid)
	outdated := f.upgrade == patchedRelease || f.upgrade == secondVersion // a node may still run the first release
	v.require(flowsNotParked, invalid || outdated || f.mayLoseCalls(r), "it is parked")
	v.require(flowsCause, v.status.Problem != "", "it is parked without a reason")
	f.Sometimes("workflows: a purge parks a run", r.action == doPurge && !invalid && !outdated)
	if invalid || f.mayLoseCalls(r) && f.rand.IntN(3) == 0 {
		r.ending = cmp.Or(r.ending, pick(f.rand, doCancel, doCancel, doKill))
	}
	if f.mayLoseCalls(r) && (r.ending == "" || r.ending == doCancel && v.status.Cancelled) {
		r.suffer(doRetry)
		return v.handle.Retry(ctx)
	}
	return v.end(ctx)
}

// end cancels or kills the run if an operator wants that, and checks that the status shows it.
func (v *visit) end(ctx context.Context) error {
	action, command, before := v.r.ending, v.handle.Kill, v.status.Lifetime
	if action == "" || action == doCancel && v.status.Cancelled {
		return nil
	}
	if action == doCancel {
		command = v.handle.Cancel
	}
	v.r.suffer(action)
	if err := command(ctx); err != nil {
		return err
	}
	if err := v.readStatus(ctx); err != nil {
		return err
	}
	obeyed := !v.isOpen() || action == doCancel && v.status.Cancelled
	v.require(flowsCommands, obeyed || v.status.Lifetime != before, "it has ignored the command to %s", action)
	return nil
}

const maxRunRewinds = 3

// rewind sometimes takes a run back, whatever it is doing. It names only the activity without an effect and asks for
// the same id, so everything that the model expects of a retried run must still hold.
func (v *visit) rewind(ctx context.Context) error {
	f := v.f
	if !f.rewinds || v.era.rewinds == maxRunRewinds || f.rand.IntN(2) == 0 {
		return nil
	}
	r := workflow.Rewind{To: pick(f.rand, "Charge", "Charge", "Quote"), MayRepeat: []string{"Quote"}, ID: workflow.SameID, Lifetime: v.status.Lifetime}
	if _, err := v.handle.PreviewRewind(ctx, r); err == nil && v.era.rewinds < maxRunRewinds {
		v.era.rewinds++
		v.r.suffer(doRetry)
		v.r.suffer(doRewind)
		_, err = v.handle.Rewind(ctx, r)
		f.sideEra.reach(rewindsProgram, err == nil)
	}
	return v.readStatus(ctx)
}

const maxRunRetries = 3

// mayRetry is false for a child, which is retried through its parent.
func (v *visit) mayRetry() bool {
	return v.status.Phase == workflow.Failed && v.r.parent == nil && v.era.retries < maxRunRetries
}

func (v *visit) retry(ctx context.Context) error {
	v.r.suffer(doRetry)
	v.era.retries++
	return v.handle.Retry(ctx)
}

// retryFailure returns nil if the run is right to refuse a retry.
func (v *visit) retryFailure(ctx context.Context, a *audit) error {
	err := v.retry(ctx)
	v.require(flowsRetry, err != nil || !a.compensated, "it is retried after its compensations")
	if ringactor.RefusalReason(err) != "not_retryable" {
		v.f.Sometimes("workflows: a step that has timed out is retried", err == nil && v.status.Error.Is(workflow.ErrTimeout))
		return cmp.Or(err, errRunChanged)
	}
	if changed := v.confirmStatus(ctx); changed != nil {
		return changed
	}
	v.require(flowsCommands, !a.isRetryable(), "Retry is refused: %v", err)
	return nil
}

func (f *flows) lookForReport() {
	pick(f.rand, f.Nodes()...).Request(actors.NameNode, &node.GetDiagnosis{}, time.Minute, func(answer any, _ error) {
		d, ok := answer.(*client.Diagnosis)
		if ok && slices.ContainsFunc(d.Findings, func(x client.Finding) bool { return x.Cause == client.CauseMessagesFailing }) {
			f.awaitsReport = false
			f.Count("workflows: a failed compensation is reported")
		}
	})
}

// resolveCompensation repeats the compensations that have failed, or gives them up.
func (v *visit) resolveCompensation(ctx context.Context) error {
	if v.era.givenUp {
		return nil
	}
	if v.f.awaitsReport && !v.r.hasSuffered(doKill) { // a Kill that comes after the end gives the compensation up
		v.f.lookForReport()
		return errors.New("the cluster's status doesn't report its failed compensation")
	}
	if v.f.rand.IntN(4) > 0 {
		err := v.retry(ctx)
		v.f.Sometimes("workflows: a failed compensation is retried", err == nil)
		if ringactor.RefusalReason(err) != "not_retryable" {
			return cmp.Or(err, errRunChanged)
		}
		if changed := v.confirmStatus(ctx); changed != nil {
			return changed
		}
		v.require(flowsCommands, v.f.mayLoseCalls(v.r) || v.r.hasSuffered(doKill), "Retry is refused: %v", err)
	}
	v.r.suffer(doKill)
	err := v.handle.Kill(ctx)
	v.era.givenUp = err == nil
	return err
}

package turn

import (
	"cmp"
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Attempt describes one call of an activity's function, and lets the function report to its key. Apps see it as
// ringactor.Attempt.
type Attempt struct {
	Kind     string
	Node     uint64
	Settings *settings.Settings
	Activity *messages.Pending
	// System is the node's actor system, and nil in a harness.
	System *actor.ActorSystem
	// ID is random, and tells this attempt from all others.
	ID uint64
	// Progress is what the earlier attempts have saved last, or nil.
	Progress *anypb.Any
	// Lingers says that the key wants to hear when the function returns, even if the attempt no longer counts by then.
	Lingers bool
	// Send sends a report to the activity's key, and waits for the answer.
	Send func(context.Context, *protocol.Report) error
	// Test is nil outside of tests. TimeLeft is the time until the activity's deadline, and positive only if it has one.
	Test     *boundary.Test
	TimeLeft time.Duration
}

type attemptKey struct{}

// AttemptOf returns the attempt to which a context belongs, or nil.
func AttemptOf(ctx context.Context) *Attempt {
	a, _ := ctx.Value(attemptKey{}).(*Attempt)
	return a
}

// Name returns the id by which the attempt is known in its own reports, and in a former leader's list of running attempts.
func (a *Attempt) Name() *protocol.AttemptID {
	return &protocol.AttemptID{Activity: a.Activity.GetNumber(), Failures: a.Activity.GetFailures(), Attempt: a.ID}
}

// NewReport returns a report without content. It only tells the leader that the attempt is still running, which renews
// the attempt's lease.
func (a *Attempt) NewReport() *protocol.Report {
	return &protocol.Report{Of: a.Name(), ActivityId: a.Activity.GetId()}
}

// LateReport returns the report that tells the leader the outcome of an attempt which has returned too late to count,
// for example after its activity was cancelled.
func (a *Attempt) LateReport(o Outcome) *protocol.Report {
	report, late := a.NewReport(), &protocol.LateReturn{Name: a.Activity.GetName()}
	if o.Failed == nil {
		late.Result = orEmpty(o.Result)
	}
	report.Content = &protocol.Report_Late{Late: late}
	return report
}

// Emit publishes an event of the activity's key.
func (a *Attempt) Emit(ctx context.Context, event proto.Message) error {
	encoded, err := encodeMessage("the event", event)
	if err != nil {
		return err
	}
	report := a.NewReport()
	report.Content = &protocol.Report_Event{Event: encoded}
	return a.Send(ctx, report)
}

// Save stores the progress for later attempts.
func (a *Attempt) Save(ctx context.Context, progress proto.Message) error {
	encoded, err := encodeMessage("the progress", progress)
	if err != nil {
		return err
	}
	if len(encoded.GetValue()) > messages.MaxProgress {
		return protocol.TooLarge("the progress has %d bytes, allowed are %d%s", len(encoded.GetValue()), messages.MaxProgress, protocol.Base64Hint(encoded.GetValue()))
	}
	report := a.NewReport()
	report.Content = &protocol.Report_Progress{Progress: encoded}
	return a.Send(ctx, report)
}

// LastProgress decodes Progress. It is nil if this program doesn't know the type.
func (a *Attempt) LastProgress() proto.Message {
	if a.Progress == nil {
		return nil
	}
	progress, _ := protocol.Unpack(a.Settings.Renames.Current(a.Progress))
	return progress
}

// Attempts is what a Runner knows of the running attempts of activities. None of that is in the replicated state.
type Attempts interface {
	// Claim reports whether an attempt is the one that currently counts for its activity. If the activity has no such
	// attempt, this attempt becomes it, under a lease that its reports renew.
	Claim(activity *messages.Pending, attempt uint64) bool
	// HandedOver tells the runner that a former leader has listed all attempts that are still running on its node.
	HandedOver(m *protocol.Handover)
	// Running returns which attempts of an activity may be running.
	Running(activity *messages.Pending) Running
}

// Running says for how long attempts of an activity may still be running. The zero value means that none is.
type Running struct {
	// Attempt is the id of the attempt that currently counts, and Left is the time until its timeout.
	Attempt uint64
	Left    time.Duration
	// StraysLeft is the time until the timeout of the attempts that the leader has lost track of, or never knew.
	StraysLeft time.Duration
}

// activityOf returns the activity to which an attempt belongs, or nil if the activity has ended or its key has moved.
func (ow *openWork) activityOf(id *protocol.AttemptID) *messages.Pending {
	if it := messages.Get(ow.tx, id.GetActivity()); it.GetPlace() == messages.Activities && ow.base.Share.Owns(it.GetKey()) {
		return it
	}
	return nil
}

// claim reports whether an attempt is, or now becomes, the one that counts for its activity. It is too late for that
// once the failure of this attempt or of a later one has been recorded.
func (ow *openWork) claim(it *messages.Pending, id *protocol.AttemptID) bool {
	return it.GetFailures() == id.GetFailures() && ow.p.Runner.Claim(it, id.GetAttempt())
}

func (ow *openWork) takeHandover(m *protocol.Handover) {
	for _, id := range m.GetAttempts() {
		if it := ow.activityOf(id); it != nil {
			ow.claim(it, id)
		}
	}
	ow.p.Runner.HandedOver(m)
}

// takeReport evaluates what a running attempt reports to its key: an event, its progress, its outcome, or only that it is alive.
func (ow *openWork) takeReport(r *Request) *partition.Failed {
	if failed := ow.refusal(r.Key, gate.Report); failed != nil {
		return failed
	}
	var m protocol.Report
	if err := m.UnmarshalVT(r.Message.GetValue()); err != nil {
		return protocol.Failedf(partition.CodeInvalid, "the report of an attempt is malformed: %v", err)
	}
	if m.GetLate() != nil {
		ow.NoteLateReturn(r.Key, &m)
		return nil
	}
	it := ow.activityOf(m.GetOf())
	if it == nil || it.GetKey() != r.Key || it.GetId() != m.GetActivityId() {
		return protocol.Superseded
	}
	ending := m.GetEnding()
	// A successful result is accepted from any attempt. All other reports must come from the attempt that currently counts.
	if succeeded := ending != nil && ending.GetFailed() == nil; !succeeded && !ow.claim(it, m.GetOf()) {
		return protocol.Superseded
	}
	ow.p.Runner.Reported(it.GetNumber(), r.Caller.Node, ending != nil)
	switch {
	case ending != nil:
		ow.Conclude(r, it, Outcome{Result: ending.GetResult(), Failed: ending.GetFailed(), Final: ending.GetFinal()})
		ow.Released = append(ow.Released, it.GetNumber())
	case m.GetAbandoned():
		ow.Released = append(ow.Released, it.GetNumber())
	case m.GetEvent() != nil || m.GetProgress() != nil:
		return ow.addOutput(it, &m)
	}
	return nil
}

// addOutput publishes the event, or saves the progress, that an attempt has sent in a report.
func (ow *openWork) addOutput(it *messages.Pending, m *protocol.Report) *partition.Failed {
	a := messages.AwaitedFor(ow.tx, it)
	if a.IsOverdue(ow.nowMs()) { // an activity that is cancelled or has timed out may report nothing more
		return protocol.Superseded
	}
	e := changes{byRuntime: true}
	if m.GetEvent() != nil {
		e.events = []*events.Event{{Key: it.GetKey(), Message: m.GetEvent(), TimeMs: ow.Entry.TimeMs, ElapsedMs: ow.nowMs()}}
	} else {
		a = cmp.Or(a, &messages.Awaited{Key: it.GetKey(), Name: it.GetName(), Id: it.GetNumber(), SinceMs: it.GetSinceMs()})
		a.Progress = m.GetProgress()
		messages.AwaitedTable.Put(ow.fork(&e), a)
	}
	return ow.writer.write(&Request{Key: it.GetKey()}, &e).failed
}

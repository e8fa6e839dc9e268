package turn

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/awaited"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

// Attempt is what one call of an activity knows of itself. ringactor.Attempt is its API.
type Attempt struct {
	Kind     string
	Node     uint64
	Settings *settings.Settings
	Activity *messages.Pending
	// ID is random, and tells this attempt from all others.
	ID uint64
	// Progress is what the earlier attempts have saved last, or nil.
	Progress *anypb.Any
	// Lingers says that its key wants to hear of its return even if it no longer counts by then.
	Lingers bool
	// Send has a report evaluated as a request to the activity's key, and blocks for that.
	Send func(context.Context, *protocol.Report) error
	// Test is nil outside of tests. TimeLeft is the time until the activity's deadline, and positive only if it has one.
	Test     *boundary.Test
	TimeLeft time.Duration
}

type attemptKey struct{}

// AttemptOf returns the attempt that a context is of, or nil.
func AttemptOf(ctx context.Context) *Attempt {
	a, _ := ctx.Value(attemptKey{}).(*Attempt)
	return a
}

// Name returns what reports and handovers call the attempt.
func (a *Attempt) Name() *protocol.AttemptID {
	return &protocol.AttemptID{Activity: a.Activity.GetNumber(), Failures: a.Activity.GetFailures(), Attempt: a.ID}
}

// NewReport returns a report that only renews the lease.
func (a *Attempt) NewReport() *protocol.Report {
	return &protocol.Report{Of: a.Name(), ActivityId: a.Activity.GetId()}
}

// LateReport returns the report of an outcome that has come too late to count.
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
	if len(encoded.GetValue()) > awaited.MaxProgress {
		return protocol.TooLarge("the progress has %d bytes, allowed are %d%s", len(encoded.GetValue()), awaited.MaxProgress, protocol.Base64Hint(encoded.GetValue()))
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

// Attempts is what a Runner knows of the attempts that are running. None of that is in the state.
type Attempts interface {
	// Claim reports whether an attempt is the present one of an activity. It becomes that, under a lease,
	// if the activity has none.
	Claim(activity *messages.Pending, attempt uint64) bool
	// HandedOver says that the leader of a term has named all attempts that it has left running.
	HandedOver(m *protocol.Handover)
	// Running returns which attempts of an activity may be running.
	Running(activity *messages.Pending) Running
}

// Running says for how long attempts of an activity may go on. The zero value has none.
type Running struct {
	// Attempt is the present one, which is past its timeout after Left.
	Attempt uint64
	Left    time.Duration
	// StraysLeft is the same for attempts that the leader has lost track of, or never knew.
	StraysLeft time.Duration
}

// activityOf returns the activity that an attempt is of, nil if that has ended or moved.
func (ow *openWork) activityOf(id *protocol.AttemptID) *messages.Pending {
	if it := messages.Get(ow.tx, id.GetActivity()); it.GetPlace() == messages.Activities && ow.base.Share.Owns(it.GetKey()) {
		return it
	}
	return nil
}

// claim refuses an attempt whose failure, or that of a later one, has been counted.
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

// takeReport evaluates a protocol.Report.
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
	// A result is good whichever attempt has got it.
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

// addOutput stores the event or the progress in a report.
func (ow *openWork) addOutput(it *messages.Pending, m *protocol.Report) *partition.Failed {
	a := awaited.For(ow.tx, it)
	switch {
	case !ow.hasWork():
		return needsLevelWork("the events and the progress of activities")
	case a.IsOverdue(ow.nowMs()): // nothing follows a cancellation
		return protocol.Superseded
	}
	e := changes{byRuntime: true}
	if m.GetEvent() != nil {
		e.events = []*events.Event{{Key: it.GetKey(), Message: ow.storable(m.GetEvent()), TimeMs: ow.Entry.TimeMs, ElapsedMs: ow.nowMs()}}
	} else {
		a = cmp.Or(a, &awaited.Awaited{Key: it.GetKey(), Name: it.GetName(), Id: it.GetNumber(), SinceMs: it.GetSinceMs()})
		a.Progress = ow.storable(m.GetProgress())
		awaited.Table.Put(ow.fork(&e), a)
	}
	return ow.writer.write(&Request{Key: it.GetKey()}, &e).failed
}

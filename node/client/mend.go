package client

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Rewind says how far a run goes back, and which effects may repeat. It has the same fields as workflow.Rewind.
type Rewind struct {
	// To names an activity. The run goes back to before its last outcome.
	To string `json:",omitempty"`
	// Step chooses an earlier step of that activity by its number.
	Step *int `json:",omitempty"`
	// MayRepeat names the later activities and calls whose effects may stay and may happen again.
	MayRepeat []string `json:",omitempty"`
	// ID is "same" or "new". It is required if the activity has succeeded, and must be "new" if it was compensated.
	ID string `json:",omitempty"`
	// Lifetime, unless it is 0, refuses a run that has another lifetime.
	Lifetime int64 `json:",omitempty"`
}

// Rewound describes what a rewind does. It has the same fields as workflow.Rewound.
type Rewound struct {
	// Step and Name identify the activity that runs again.
	Step int
	Name string
	// Outcome is what the activity had ended with: "succeeded", "refused" or "unknown".
	Outcome string
	// KeepsID says that the activity runs again under its old id.
	KeepsID bool
	Shed    []ShedSteps
	// Signals counts the later signals, which the function gets again.
	Signals int
	// Lifetime is the run's lifetime before the rewind.
	Lifetime int64
}

// ShedSteps counts the steps with one sort and name that a rewind removes.
type ShedSteps struct {
	Sort, Name string
	Count      int
	// KeepsID says that these activities keep their ids if they come again with the same inputs. Any other activity
	// or call that comes again is a new effect.
	KeepsID bool
}

// MendAction is what a plan does to each of its runs.
type MendAction string

// The actions of a plan.
const (
	MendRewind MendAction = "rewind"
	MendRetry  MendAction = "retry"
	MendCancel MendAction = "cancel"
	MendKill   MendAction = "kill"
	MendSignal MendAction = "signal"
)

// Mend is an action with its arguments. It is the same for all runs of a plan.
type Mend struct {
	Action MendAction
	Rewind Rewind `json:",omitzero"`
	// Signal and Value are the name and the JSON of the signal for MendSignal.
	Signal string          `json:",omitempty"`
	Value  json.RawMessage `json:",omitempty"`
	// A run fits only while it has this phase and these attributes. Both may be empty.
	Phase      string            `json:",omitempty"`
	Attributes map[string]string `json:",omitempty"`
}

// MendPreview says what a [Mend] would do to one run.
type MendPreview struct {
	// Guard identifies the run as it is now, for [Client.ApplyMend]. It is empty if the run doesn't fit.
	Guard string
	Phase string
	// Started tells the run from an earlier one that had the same id.
	Started time.Time
	// Summary says what would happen, or what is in the way. It contains no ids, keys or numbers of steps, so runs
	// can be grouped by it.
	Summary string
	// Reason and Text say why the run doesn't fit. They are empty if it does.
	Reason, Text string
	// Rewound is set for a rewind that has found its activity, even if the run doesn't fit.
	Rewound *Rewound
}

// MendResult says what [Client.ApplyMend] has done.
type MendResult struct {
	// Repeated says that the plan had already taken effect on the run, so nothing has changed now.
	Repeated bool
	// Reason and Text say why the run no longer fits. They are empty if the plan has taken effect. The reason "gone"
	// means that the run has expired or was replaced, and "changed" that it no longer matches the guard or the filter.
	Reason, Text string
}

// Rewind takes a run back to an activity, as workflow.Handle.Rewind does. A refusal is CodeRefused, and names the step
// in the way. Set r.Lifetime if you want to repeat the call after CodeUnknownOutcome.
func (c *Client) Rewind(ctx context.Context, workflow, id string, r Rewind) (Rewound, error) {
	return callRun[Rewound](ctx, c, Call{Kind: workflow, Key: id, Message: "_Rewind", RequestID: rand.Text()}, r)
}

// PreviewRewind returns what [Client.Rewind] would return, and changes nothing.
func (c *Client) PreviewRewind(ctx context.Context, workflow, id string, r Rewind) (Rewound, error) {
	return callRun[Rewound](ctx, c, Call{Kind: workflow, Key: id, Message: "_PreviewRewind"}, r)
}

// PreviewMend says what m would do to a run, and changes nothing. It needs the role admin. A run that doesn't fit is no
// error, but an m that can fit no run is CodeInvalid.
func (c *Client) PreviewMend(ctx context.Context, workflow, id string, m Mend) (MendPreview, error) {
	return callRun[MendPreview](ctx, c, Call{Kind: workflow, Key: id, Message: "_Plan"}, m)
}

// ApplyMend carries m out if the run still fits. It needs the role admin. plan is an id of 1 to 64 bytes that you
// choose, and guard comes from [Client.PreviewMend]. A plan takes effect on a run at most once, however late the
// call is repeated, so you can repeat it after any error.
func (c *Client) ApplyMend(ctx context.Context, workflow, id string, m Mend, plan, guard string) (MendResult, error) {
	name := map[MendAction]string{MendRewind: "_Rewind", MendRetry: "Retry", MendCancel: "Cancel", MendKill: "Kill", MendSignal: m.Signal}[m.Action]
	if name == "" {
		return MendResult{}, &Error{Code: CodeInvalid, Message: fmt.Sprintf("the action is %.50q: want rewind, retry, cancel, kill, or signal with a name", m.Action)}
	}
	line := struct {
		Mend
		Plan, Guard string
	}{m, plan, guard}
	result, err := callRun[MendResult](ctx, c, Call{Kind: workflow, Key: id, Message: "_Apply_" + name}, line)
	if refusal, ok := errors.AsType[*Error](err); ok && refusal.Code == CodeRefused && refusal.Reason != "" {
		return MendResult{Reason: refusal.Reason, Text: refusal.Message}, nil
	}
	return result, err
}

func callRun[Out, In any](ctx context.Context, c *Client, m Call, in In) (out Out, err error) {
	if m.Body, err = json.Marshal(in); err != nil {
		return out, &Error{Code: CodeInvalid, Message: fmt.Sprint("the request can't be written as JSON: ", err)}
	}
	answer, err := c.Call(ctx, m)
	if err != nil {
		return out, err
	}
	if err := json.Unmarshal(answer, &out); err != nil {
		return out, &Error{Code: CodeInternal, Message: fmt.Sprint("the request was handled, but its answer can't be read: ", err)}
	}
	return out, nil
}

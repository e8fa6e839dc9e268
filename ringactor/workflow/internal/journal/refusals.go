package journal

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// SenderOf returns "kind/key" for the sender of the turn's message, or "" if no key has sent it.
func SenderOf(t *ringactor.Turn) string {
	if kind, key := t.Sender(); kind != "" {
		return kind + "/" + key
	}
	return ""
}

// NotFound returns the error for a run that doesn't exist. A sending key gets a final refusal, because its message
// would otherwise be retried and hold up its later messages.
func (j *Journal) NotFound() error {
	text := fmt.Sprintf("workflow %q has no run %.100q", j.Workflow, j.ID)
	if SenderOf(j.Turn) != "" {
		return stored.NewFailure("not_found", text).Refusal()
	}
	return &ringactor.Error{Code: partition.CodeNotFound, Message: text}
}

// Busy refuses a request for now. A key's message is refused for good, because in the inbox it could hold up the very
// message that the run is waiting for.
func (j *Journal) Busy(why string) error {
	text := why + ", so this had no effect: try again later"
	if SenderOf(j.Turn) != "" {
		return stored.NewFailure("busy", text).Refusal()
	}
	return &ringactor.Error{Code: partition.CodeBusy, Message: text}
}

// Refuse counts a message that the run can't take, and returns the error for its sender.
func (j *Journal) Refuse(cause turn.RefusalCause, err error) error {
	turn.ObserveRefusal(inner(j.Turn), cause)
	return err
}

// RefuseAsTooLarge refuses a message that exceeds a limit of the run, and counts the refusal.
func (j *Journal) RefuseAsTooLarge(format string, args ...any) error {
	return j.Refuse(turn.TooLarge, ringactor.Refuse(stored.ReasonTooLarge, format, args...))
}

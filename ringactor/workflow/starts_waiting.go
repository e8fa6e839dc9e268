package workflow

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/postponed"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// postponeStart makes the checks that would otherwise refuse the start after it has removed the old run.
func (j *runTurn) postponeStart(i stored.Intent, op *operation, s stored.Start) error {
	switch size := max(len(s.Input), len(s.Value)); {
	case size > stored.MaxValue:
		return j.RefuseAsTooLarge("the start has a value of %d bytes, allowed are %d%s", size, stored.MaxValue, protocol.Base64Hint(s.Input, s.Value))
	case j.d.updates[op.name] != nil:
		return j.Busy(postponed.AboutToEnd)
	}
	return j.postponed.Postpone(i, stored.AnyStep)
}

// onTakeUp handles the reminder for postponed work: it forwards unread signals to a new run, or takes up the next
// postponed message.
func (j *runTurn) onTakeUp() error {
	if j.Forwards && !j.NeedsUndoing() && !j.replayer.IsEnding() {
		err := j.forward()
		j.postponed.Wake()
		return err
	}
	return j.postponed.TakeUpNext(j.onPostponed)
}

// onPostponed does what the handler of the message would have done.
func (j *runTurn) onPostponed(message proto.Message) (proto.Message, error) {
	name, body := proto.MessageName(message), turn.EncodedMessageOf(inner(j.Turn))
	if name == j.d.start.FullName() {
		return nil, j.begin(opening{input: body}).orNil()
	}
	if op := j.d.signals[string(name.Name())]; op != nil && name == op.Request.FullName() {
		return nil, j.takeSignal(op.name, body)
	}
	if j.d.starts[name] == nil && name != stored.JoinType.FullName() && name != cancelType.FullName() {
		return nil, protocol.Invalid("a %s waits for the run, but this program doesn't take it: deploy one that does, or drop the deferred message", name)
	}
	return j.onOther(message)
}

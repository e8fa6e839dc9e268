package workflow

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// The runtime compares the sender's type for each message that a kind declares. Joins and launches have the same
// type in all workflows, so the app's values in them are compared here.

// carryingInput says that a new message contains an input of this program's type.
func (d *definition) carryingInput(m proto.Message) proto.Message {
	return plain.WrittenBy(plain.Writer(plain.LayoutOf(d.code.Input)), m)
}

// checkCarried returns an error, with which its message waits, if a value has a field that this program has renamed.
func checkCarried(what string, form plain.Form, value []byte, written plain.Layout) error {
	if err := written.Check(what, form, value); err != nil {
		return protocol.Misfit(protocol.Invalid("%v", err))
	}
	return nil
}

func (d *definition) checkJoin(m stored.Join, written plain.Layout) error {
	switch op := d.signals[m.Signal]; {
	case m.Purpose == stored.ToStart:
		return checkCarried("the input", d.code.Input, m.Input, written)
	case m.Purpose == stored.ToSignal && op != nil:
		return checkCarried("the signal "+m.Signal, op.Request.Form, m.Input, written)
	}
	return nil
}

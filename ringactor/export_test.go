package ringactor

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// HandlerOf returns the handler of a durable kind, which takes and returns encoded states.
func HandlerOf(k Kind) durable.Handler { return k.handler }

// LocalOf returns what runs the kinds of a harness.
func LocalOf(h *Harness) *harness.Local { return h.local }

// Deploy replaces a kind of a harness, and keeps its keys.
func Deploy(h *Harness, k Kind) {
	harness.Deploy(h.local, k.Name, func(t *turn.Turn, state []byte, message proto.Message) ([]byte, proto.Message, error) {
		if failure, ok := message.(*turn.Failure); ok {
			message = (*Failure)(failure)
		}
		return k.handler((*Turn)(t), state, message)
	}, k.settings)
}

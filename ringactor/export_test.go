package ringactor

import (
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/turn"
)

// HandlerOf returns the handler of a durable kind, which takes and returns encoded states.
func HandlerOf(k Kind) durable.Handler { return k.handler }

// LocalOf returns what runs the kinds of a harness.
func LocalOf(h *Harness) *turn.Local { return h.local }

// Deploy replaces a kind of a harness, and keeps its keys.
func Deploy(h *Harness, k Kind) { turn.Deploy(h.local, k.Name, k.handler, k.settings) }

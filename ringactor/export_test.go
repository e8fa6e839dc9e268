package ringactor

import "github.com/hupe1980/rivven-cluster/ringactor/durable"

// HandlerOf returns the handler of a durable kind, which takes and returns encoded states.
func HandlerOf(k Kind) durable.Handler { return k.handler }

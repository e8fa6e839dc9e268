package turn

import "github.com/hupe1980/rivven-cluster/internal/web/callctx"

// Baggage implements durable.Turn.Baggage.
func (t *Turn) Baggage(key string) string {
	if t.request == nil {
		return ""
	}
	return callctx.Member(t.request.Trace.Baggage(), key)
}

// Principal implements durable.Turn.Principal.
func (t *Turn) Principal() string {
	if t.request == nil {
		return ""
	}
	return t.request.Principal
}

// IsFromCaller reports whether a turn's input is a request, or a step of a transaction that a request has begun.
func IsFromCaller(t *Turn) bool {
	return t.request == nil || t.request.Caller != nil || t.request.isStepOfRequest
}

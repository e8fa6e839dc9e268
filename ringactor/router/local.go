package router

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// RequestLocal is [Request] for kinds that run without a node.
func RequestLocal(local *durable.Local, kind, key string, msg proto.Message, opts ...Option) (proto.Message, error) {
	q, failure := newRequest(kind, key, msg, opts)
	if failure != nil {
		return nil, failure.AsError()
	}
	answer := answerOf(local.Request(kind, key, q.content, q.id))
	if aborted, ok := answer.(*protocol.Aborted); ok {
		answer = aborted.GetFailed()
	}
	if failure, ok := answer.(*partition.Failed); ok {
		return nil, failure.AsError()
	}
	return answer, nil
}

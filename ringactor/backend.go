package ringactor

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
)

// backend is how a [Node] reaches the kinds: as a member of the cluster, as a [Harness], or [Via] a client.
type backend interface {
	request(ctx context.Context, k Kind, key string, message proto.Message, options []RequestOption) (proto.Message, error)
	erase(ctx context.Context, kind, key string) error
	reader() kindclient.Reader
}

func backendOf(n Node) backend {
	if own, ok := n.(backend); ok {
		return own
	}
	return member{n.System()}
}

// member is the backend of a running node.
type member struct{ system *actor.ActorSystem }

func (m member) request(ctx context.Context, k Kind, key string, message proto.Message, options []RequestOption) (proto.Message, error) {
	return router.Request(ctx, m.system, k.Name, key, message, options...)
}

func (m member) reader() kindclient.Reader { return kindclient.ReaderOf(m.system) }

package ringactor

import (
	"context"
	"fmt"
	"iter"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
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

func (m member) reader() kindclient.Reader {
	return membersReader{kindclient.ReaderOf(m.system), topicview.Of(m.system)}
}

// membersReader keeps a node whose types conflict from decoding the states that other nodes still serve.
type membersReader struct {
	kindclient.Reader
	view *topicview.View
}

func (r membersReader) check(kind string) error {
	if r.view.Misreads(kind) {
		return fmt.Errorf(`%w: this node's program would misread the states of kind %q: see "rivven-node status"`, ErrUnavailable, kind)
	}
	return nil
}

func (r membersReader) Scan(ctx context.Context, kind, prefix, after string) iter.Seq2[*protocol.KeyState, error] {
	if err := r.check(kind); err != nil {
		return func(yield func(*protocol.KeyState, error) bool) { yield(nil, err) }
	}
	return r.Reader.Scan(ctx, kind, prefix, after)
}

func (r membersReader) Querier(ctx context.Context, q kindclient.Query) (kindclient.Querier, error) {
	if err := r.check(q.Kind); err != nil {
		return nil, err
	}
	return r.Reader.Querier(ctx, q)
}

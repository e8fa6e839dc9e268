package ringactor

import (
	"context"
	"fmt"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/gateway"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
)

// ErrNotExposed means that the app doesn't let a client of [Via] send the message or follow the events that the text names.
// It is a case of [ErrInvalid].
var ErrNotExposed = gateway.ErrNotExposed

// Via returns a [Node] for a service outside the cluster. It takes a *Client of package node/client, which needs only
// the admin addresses of some nodes and a token:
//
//	c, err := client.New(client.Config{Addresses: addresses, Token: token})
//	cluster := ringactor.Via(c)
//	count, err := add.Request(ctx, cluster, "ann", "tea")
//
// Requests, transactions, workflows and watches work as on a node, for the messages and events that the app exposes.
// Indexes and scans need a token that may read the kind's states. State machines and PIDs are out of reach.
//
// If a node fails, a request goes on at the next one until ctx ends, or for 10 seconds if ctx has no deadline. A request to a
// durable kind gets a random id unless it has one, so it takes effect at most once. A request to an ordinary actor is
// repeated only if it had no effect.
//
// The errors are those of [Request]. If an attempt is lost and a later one is refused, the error is [ErrUnknownOutcome],
// because the lost one may still arrive. A wrong or insufficient token is [ErrInvalid], and also matches
// client.CodeUnauthorized or client.CodeForbidden. Safe for concurrent use.
func Via(client relay.Client) Node {
	return &outsider{gateway.Client{Nodes: client}, sync.OnceValue(func() *actor.ActorSystem { return actor.NewActorSystem() })}
}

// outsider is the backend of a process that is no member of the cluster.
type outsider struct {
	client gateway.Client
	system func() *actor.ActorSystem // it has no actors
}

func (o *outsider) System() *actor.ActorSystem { return o.system() }

func (o *outsider) reader() kindclient.Reader { return o.client }

func (o *outsider) request(ctx context.Context, k Kind, key string, message proto.Message, options []RequestOption) (proto.Message, error) {
	encoded, id, err := router.Encode(k.Name, key, message, options...)
	if err != nil {
		return nil, err
	}
	call := gateway.CallOf(k.Name, key, message, encoded)
	call.IsRead = k.settings.Workflow.Is() && k.settings.Workflow.Offer(encoded.MessageName()).IsRead
	call.ID, call.NeedsID = id, len(id) == 0 && !call.IsRead && !k.Type.IsOrdinary()
	answer, err := o.client.Call(ctx, call)
	if first := FirstReply(err); first != nil && call.NeedsID {
		// Only our own attempts have had the random id. Nodes with different programs may have encoded them differently.
		return first, nil
	}
	return answer, err
}

// checkMachines returns an error if n can't reach state machines.
func checkMachines(n Node, k Kind) error {
	if _, isOutside := n.(*outsider); isOutside {
		return fmt.Errorf("%w: %w", ErrNotExposed, protocol.Invalid("only a node can reach the state machines of kind %q", k.Name))
	}
	return nil
}

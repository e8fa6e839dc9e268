// Package ledgerclient is a node's way to the ledger of transactions. It repeats requests through failovers (client.go),
// remembers decided fates (fates.go), and wakes the readers that wait for a transaction (waiter.go).
package ledgerclient

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/ledger"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/internal/process/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/dispatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/ledgerkind"
)

// attemptTimeout limits one attempt. The router waits through an election by itself.
const attemptTimeout = 10 * time.Second

// Client implements [ledger.Client]. It belongs to one actor system, and is safe for concurrent use.
type Client struct {
	system *actor.ActorSystem
	life   *lifetime.Node
	view   *topicview.View
	known  cache
}

var (
	extensionID = extensions.NextExtensionID()
	registering sync.Mutex
)

// ExtensionID implements protoactor's extensions.Extension.
func (*Client) ExtensionID() extensions.ExtensionID { return extensionID }

// Of returns the client of an actor system.
func Of(system *actor.ActorSystem) *Client {
	registering.Lock()
	defer registering.Unlock()
	c, ok := system.Extensions.Get(extensionID).(*Client)
	if !ok {
		c = &Client{system: system, life: lifetime.Of(system), view: topicview.Of(system)}
		system.Extensions.Register(c)
	}
	return c
}

func ledgerPID() *actor.PID { return router.PID(ledger.KindName, ledgerkind.Key) }

// Exists implements [ledger.Client].
func (c *Client) Exists() bool { return c.view.Table().State.Kind(ledger.KindName) != nil }

// Init implements [ledger.Client].
func (c *Client) Init(ctx context.Context, m *ledger.Init) (*ledger.Initialized, error) {
	if !utf8.ValidString(m.Id) {
		return nil, ledger.Invalid
	}
	return change[*ledger.Initialized](ctx, c, m)
}

// Join implements [ledger.Client].
func (c *Client) Join(ctx context.Context, m *ledger.Join) (uint64, error) {
	switch {
	case !utf8.ValidString(m.Id):
		return 0, ledger.UnknownProducer
	case len(m.Topics) > ledger.MaxTopics || len(m.Message) > ledger.MaxMessageBytes:
		return 0, ledger.TooLarge
	}
	joined, err := change[*ledger.Joined](ctx, c, m)
	return joined.GetNumber(), err
}

// End implements [ledger.Client].
func (c *Client) End(ctx context.Context, m *ledger.End) (*ledger.Identity, error) {
	if !utf8.ValidString(m.Id) {
		return nil, ledger.UnknownProducer
	}
	return final[*ledger.Identity](ctx, c, m)
}

// Parcels implements [ledger.Client].
func (c *Client) Parcels(ctx context.Context, r *ledger.Receiver) ([]*ledger.Parcel, error) {
	answer, err := read[*ledger.Parcels](ctx, c, r)
	return answer.GetParcels(), err
}

// Oldest returns when the oldest open transaction with records in a topic began, or the zero time.
func (c *Client) Oldest(ctx context.Context, topic string) (time.Time, error) {
	if !c.Exists() {
		return time.Time{}, nil
	}
	began, err := read[*ledgerkind.Began](ctx, c, &ledgerkind.FindOldest{Topic: topic})
	if began.GetMs() == 0 {
		return time.Time{}, err
	}
	return time.UnixMilli(began.Ms), nil
}

// List implements [ledger.Client].
func (c *Client) List(ctx context.Context, m *ledger.List) (*ledger.Listing, error) {
	if !c.Exists() {
		return &ledger.Listing{}, nil
	}
	return read[*ledger.Listing](ctx, c, m)
}

// Abort implements [ledger.Client].
func (c *Client) Abort(ctx context.Context, m *ledger.Abort) (*ledger.Producer, error) {
	if !c.Exists() || !utf8.ValidString(m.Id) {
		return nil, ledger.UnknownProducer
	}
	return final[*ledger.Producer](ctx, c, m)
}

// Status implements [ledger.Client].
func (c *Client) Status(ctx context.Context) (*ledger.Status, error) {
	if !c.Exists() {
		return &ledger.Status{}, nil
	}
	return read[*ledger.Status](ctx, c, &ledger.GetStatus{})
}

// ListLosses implements [ledger.Client].
func (c *Client) ListLosses(ctx context.Context, m *ledger.ListLosses) (*ledger.Losses, error) {
	if !c.Exists() {
		return &ledger.Losses{}, nil
	}
	return read[*ledger.Losses](ctx, c, m)
}

// Decide implements [ledger.Client].
func (c *Client) Decide(ctx context.Context, m *ledger.Decide) (*ledger.Losses, error) {
	if !c.Exists() || metadata.ValidTopicName(m.Topic) != nil {
		return nil, ledger.NothingLost
	}
	return final[*ledger.Losses](ctx, c, m)
}

// read sends a request whose effect, if any, doesn't matter to its caller.
func read[T proto.Message](ctx context.Context, c *Client, request proto.Message) (T, error) {
	answer, err := change[T](ctx, c, request)
	return answer, dispatch.WithoutEffect(err)
}

// change sends a request for which a refusal stays true, whatever an earlier attempt has done.
func change[T proto.Message](ctx context.Context, c *Client, request proto.Message) (T, error) {
	answer, _, err := repeat[T](ctx, c, request)
	return answer, err
}

// final sends a request that ends something. If a lost attempt has done that, the next may be refused for just that reason.
func final[T proto.Message](ctx context.Context, c *Client, request proto.Message) (T, error) {
	answer, mayHaveEffect, err := repeat[T](ctx, c, request)
	if refusal, ok := errors.AsType[ledger.Refusal](err); ok && mayHaveEffect {
		err = fmt.Errorf("%w: the answer to a first attempt was lost, and then: %s", partition.ErrUnknownOutcome, refusal.Error())
	}
	return answer, err
}

// repeat makes attempts until the ledger answers or the time is up, and reports whether the outcome of any was unknown.
func repeat[T proto.Message](ctx context.Context, c *Client, request proto.Message) (none T, mayHaveEffect bool, _ error) {
	env := actors.EnvOf(c.system.Root)
	deadline := env.Boot() + min(live.Remaining(ctx, dispatch.DefaultTimeout), dispatch.DefaultTimeout)
	for failures := 0; ; failures++ {
		message, err := c.attempt(ctx, request, max(min(deadline-env.Boot(), attemptTimeout), time.Millisecond))
		if refused, ok := message.(*ledger.Refused); ok {
			return none, mayHaveEffect, refused.Refusal
		}
		if answer, ok := message.(T); ok {
			return answer, mayHaveEffect, nil
		}
		if err == nil {
			return none, true, fmt.Errorf("%w: the ledger of transactions has answered with %T", partition.ErrUnknownOutcome, message)
		}
		mayHaveEffect = mayHaveEffect || errors.Is(err, partition.ErrUnknownOutcome)
		pause := dispatch.Pauses.At(failures)
		if isLasting(err) || c.life.Err() != nil || env.Boot()+pause >= deadline || live.Sleep(ctx, c.system, pause) != nil {
			return none, mayHaveEffect, conclude(err, mayHaveEffect)
		}
	}
}

var errOldNodes = fmt.Errorf("%w: transactions need feature level %d: upgrade all nodes", partition.ErrUnavailable, featurelevel.Transactions)

func isLasting(err error) bool {
	return errors.Is(err, errOldNodes) || errors.Is(err, partition.ErrInvalid) || errors.Is(err, partition.ErrTooLarge) || errors.Is(err, partition.ErrOverBudget)
}

// conclude returns the error for a request whose last attempt has failed with err.
func conclude(err error, mayHaveEffect bool) error {
	switch {
	case mayHaveEffect && !errors.Is(err, partition.ErrUnknownOutcome):
		err = fmt.Errorf("%w: %s", partition.ErrUnknownOutcome, err.Error())
	case errors.Is(err, partition.ErrNotFound): // callers would take that for a missing topic
		err = fmt.Errorf("%w: it isn't created yet", partition.ErrUnavailable)
	}
	return fmt.Errorf("the ledger of transactions: %w", err)
}

// attempt returns the ledger's answer, or an error of package partition.
func (c *Client) attempt(ctx context.Context, request proto.Message, limit time.Duration) (proto.Message, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("%w: the request was not sent: %w", partition.ErrUnavailable, err)
	}
	if err := c.create(ctx, limit); err != nil {
		return nil, err
	}
	res, err := c.life.Ask(ctx, ledgerPID(), &ringactor.Call{Message: request, Timeout: limit}, limit+time.Second)
	switch answer := res.(type) {
	case *partition.Failed:
		return nil, answer.AsError()
	case proto.Message:
		return answer, nil
	}
	if errors.Is(err, lifetime.ErrStopped) {
		return nil, err
	}
	return nil, fmt.Errorf("%w: it has not answered: %w", partition.ErrUnknownOutcome, err)
}

// create asks for the ledger, unless somebody has done so. The controller then creates its kind.
func (c *Client) create(ctx context.Context, limit time.Duration) error {
	switch table := c.view.Table(); {
	case table.State.UsesTransactions():
		return nil
	case table.Level == 0:
		return fmt.Errorf("%w: this node %s", partition.ErrUnavailable, topicview.NotLoaded)
	case table.Level < featurelevel.Transactions:
		return errOldNodes
	}
	write := &nodeview.WriteTopics{Command: &metadata.UseTransactions{}, Timeout: limit}
	res, err := c.life.Ask(ctx, c.system.NewLocalPID(actors.NameRing), write, limit)
	if answer, ok := res.(*nodeview.TopicsAnswer[metadata.State]); ok {
		err = answer.Err
	}
	if err != nil {
		return fmt.Errorf("%w: it could not be created: %s", partition.ErrUnavailable, err.Error())
	}
	return nil
}

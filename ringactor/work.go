package ringactor

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// WorkOption configures one call or activity, in Turn.CallWith and Turn.RunWith.
type WorkOption = durable.WorkOption

// Named gives a call or an activity a name of up to 256 bytes of UTF-8. Turn.Cause returns it in the turn
// that handles the outcome, and Turn.CancelRun takes it. Several may have the same name.
//
//	t.RunWith(&pb.Generate{}, ringactor.Named("draft"))
func Named(name string) WorkOption { return turn.Named(name) }

// Timeout ends a call or an activity with a [Failure] whose reason is "timeout", unless its outcome has
// arrived within d. For an activity that includes the time in the queue and all attempts. A call is
// still delivered, and a late answer is dropped.
func Timeout(d time.Duration) WorkOption { return turn.Timeout(d) }

// Tenant says for whom an activity runs, in up to 256 bytes of UTF-8. Tenants get equal shares of a
// [Limit] and of the [Concurrency]. Activities without one count as one tenant.
func Tenant(tenant string) WorkOption { return turn.Tenant(tenant) }

// Attempt is one call of an [Activity]. Safe for concurrent use.
type Attempt struct {
	// Kind and Key have started the activity.
	Kind, Key string
	// Name and Tenant are those of [Named] and [Tenant].
	Name, Tenant string
	// Number counts from 1. An attempt that a fault of the cluster has cut off is repeated under its number.
	Number int
	// Node is the id of the node that it runs on.
	Node uint64
	// LastProgress is what an earlier attempt has given to Progress last, or nil.
	LastProgress proto.Message

	inner *turn.Attempt // nil outside of an activity
}

// ActivityOf returns the attempt that a context belongs to. Any other context gives an Attempt without
// values, whose methods do nothing, so a test can call an activity's function directly.
//
//	a := ringactor.ActivityOf(ctx)
//	for token := range answer(ctx, prompt) {
//		if err := a.Emit(ctx, &pb.Token{Text: token}); err != nil {
func ActivityOf(ctx context.Context) Attempt {
	a := turn.AttemptOf(ctx)
	if a == nil {
		return Attempt{}
	}
	it := a.Activity
	return Attempt{
		Kind: a.Kind, Key: it.GetKey(), Name: it.GetName(), Tenant: it.GetTenant(),
		Number: it.FailedAttempts() + 1, Node: a.Node, LastProgress: a.LastProgress(), inner: a,
	}
}

// NodeOf returns the node that runs an activity, so that the activity can send requests or append to a log. In a
// [Harness] it returns the harness. It returns nil if ctx doesn't belong to an activity.
func NodeOf(ctx context.Context) Node {
	if a := turn.AttemptOf(ctx); a != nil && a.System != nil {
		return nodeOf{a.System}
	}
	n, _ := ctx.Value(harnessKey{}).(Node)
	return n
}

type harnessKey struct{}

// Emit publishes an event of the key, as Turn.Publish does, and waits until that is committed. It fails,
// and publishes nothing, once the activity has ended or is cancelled, or another attempt has replaced
// this one. The errors are those of [Request] and of ctx.
func (a Attempt) Emit(ctx context.Context, event proto.Message) error {
	if a.inner == nil {
		return nil
	}
	return a.inner.Emit(ctx, event)
}

// Progress saves a message of up to 256 KiB, from which the next attempt can continue. It waits and
// fails as [Attempt.Emit] does.
func (a Attempt) Progress(ctx context.Context, progress proto.Message) error {
	if a.inner == nil {
		return nil
	}
	return a.inner.Save(ctx, progress)
}

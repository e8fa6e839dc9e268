package kindadmin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/limiter"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/limits"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
)

// usagePatience is how long a list of limits waits for their actors to report their usage.
const usagePatience = 3 * time.Second

// Limits lets operators inspect and override the cluster-wide limits on activities, through one node.
type Limits struct{ System *actor.ActorSystem }

// KeyPrefix returns the prefix of the limits' configuration keys. A limit's name follows it.
func (Limits) KeyPrefix() string { return limits.NotePrefix }

// Describe returns the values and the usage of the limits with the given configuration keys.
func (l Limits) Describe(ctx context.Context, keys []*metadata.ConfigEntry) inspection.Limits {
	ctx, cancel := context.WithTimeout(ctx, usagePatience)
	defer cancel()
	out := make([]inspection.Limit, len(keys))
	fanout.Wait(len(keys), atOnce, func(i int) error {
		out[i] = l.describe(ctx, strings.TrimPrefix(keys[i].GetKey(), limits.NotePrefix), keys[i].GetValue())
		return nil
	})
	return inspection.Limits{Limits: out}
}

// describe asks a limit's actor for the values and the usage. If the actor doesn't answer, it returns the values that
// are stored in the limit's configuration key.
func (l Limits) describe(ctx context.Context, name string, stored []byte) inspection.Limit {
	out, err := l.ask(ctx, name, &limits.Describe{})
	if err != nil {
		note, _ := limits.ParseNote(stored) // a malformed value makes the actor fail too, which is reported below
		out = limitOf(name, note.GetDeclared().Rule(), note.GetOverride().Rule())
		out.Problem = fmt.Sprintf("its actor does not answer: %v", err)
	}
	return out
}

// Override replaces the values that the program declares for a limit with the non-zero fields of v, until [Limits.Reset].
func (l Limits) Override(ctx context.Context, name string, v inspection.LimitValues) (inspection.Limit, error) {
	rule := limits.Rule{Running: v.Running, PerTenant: v.PerTenant, Starts: v.Rate, Per: time.Duration(max(min(v.PerMillis, 1<<40), -1)) * time.Millisecond}
	err := rule.Validate()
	if rule == (limits.Rule{}) {
		err = errors.New("give at least one value that isn't 0")
	}
	if err != nil {
		return inspection.Limit{}, &partition.Error{Code: partition.CodeInvalid, Message: fmt.Sprintf("limit %q: %v", name, err)}
	}
	return l.ask(ctx, name, &limits.Override{Values: rule.Values()})
}

// Reset removes an operator's overrides, so that the limit has the program's values again.
func (l Limits) Reset(ctx context.Context, name string) (inspection.Limit, error) {
	return l.ask(ctx, name, &limits.Override{Replace: true})
}

func (l Limits) ask(ctx context.Context, name string, request proto.Message) (inspection.Limit, error) {
	u, err := partition.Reply[*limits.Usage](router.Request(ctx, l.System, limiter.Kind, name, request))
	if e, ok := errors.AsType[*partition.Error](err); ok && e.Code == partition.CodeRefused { // the limit's actor is moving
		err = &partition.Error{Code: partition.CodeUnavailable, Message: e.Message}
	}
	if err != nil {
		return inspection.Limit{}, err
	}
	out := limitOf(name, u.GetDeclared().Rule(), u.GetOverride().Rule())
	out.Usage = &inspection.LimitUsage{Running: u.GetRunning(), Started: u.GetStarts(), Waiting: u.GetWaiting(), Tenants: u.GetTenants()}
	if len(u.GetAwaited()) > 0 {
		out.Problem = fmt.Sprintf("its actor has moved, and waits up to %v to hear from the nodes %v", limits.Authority+limits.Lease, u.GetAwaited())
	}
	return out, nil
}

func limitOf(name string, declared, override limits.Rule) inspection.Limit {
	values := func(r limits.Rule) inspection.LimitValues {
		return inspection.LimitValues{Running: r.Running, PerTenant: r.PerTenant, Rate: r.Starts, PerMillis: r.Per.Milliseconds()}
	}
	return inspection.Limit{Name: name, InForce: values(declared.With(override)), Declared: values(declared), Override: values(override)}
}

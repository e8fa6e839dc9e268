package admin

import (
	"context"
	"errors"
	"net/http"

	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

// consumersAtOnce limits how many consumers a list describes at the same time.
const consumersAtOnce = 16

func (s topicHandlers) listConsumers(_ http.ResponseWriter, r *http.Request) (*client.Consumers, error) {
	ctx, cancel := forLags(r)
	defer cancel()
	all := s.describeConsumers(ctx, teamOf(r))
	if len(all.Consumers) == 0 && !teamOf(r).isLimited() {
		return all, s.confirmNone()
	}
	return all, nil
}

// describeConsumers has none for a team, because the app's consumers belong to no team.
func (s topicHandlers) describeConsumers(ctx context.Context, t team) *client.Consumers {
	var names []string
	if !t.isLimited() {
		names = consumer.Names(s)
	}
	out := &client.Consumers{Consumers: make([]client.Consumer, len(names))}
	fanout.Wait(len(names), consumersAtOnce, func(i int) error {
		d, err := consumer.Describe(ctx, s, names[i])
		if err != nil {
			d = &client.Consumer{Name: names[i], Kind: consumer.KindOf(s, names[i]), Problem: err.Error()}
		}
		d.Partitions = nil
		out.Consumers[i] = *d
		return nil
	})
	return out
}

func (s topicHandlers) getConsumer(_ http.ResponseWriter, r *http.Request) (*client.Consumer, error) {
	d, err := consumer.Describe(r.Context(), s, r.PathValue("consumer"))
	if err != nil {
		return nil, consumerError(err)
	}
	if !s.server().mayReadStates(r)(d.Kind) {
		for i := range d.Partitions {
			d.Partitions[i].Error = ""
		}
	}
	return d, nil
}

func (s topicHandlers) resetConsumer(_ http.ResponseWriter, r *http.Request, decode func(*client.ResetConsumer) error) (*client.ConsumerReset, error) {
	var to client.ResetConsumer
	if err := decode(&to); err != nil {
		return nil, err
	}
	if to.DryRun {
		noteHarmless(r)
	}
	out, err := consumer.Reset(r.Context(), s, r.PathValue("consumer"), to)
	return out, consumerError(err)
}

func consumerError(err error) error {
	if errors.Is(err, ringactor.ErrUnavailable) && !errors.Is(err, ringactor.ErrUnknownOutcome) {
		return &client.Error{Code: client.CodeUnavailable, Message: err.Error(), Cause: err}
	}
	return logError(err)
}

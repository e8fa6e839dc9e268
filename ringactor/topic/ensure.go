package topic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// ensurePause lies between two attempts of Ensure, and ensureLogInterval between two lines that say why it waits.
	ensurePause       = 250 * time.Millisecond
	ensureLogInterval = 10 * time.Second
)

// Ensure makes sure that a topic exists, and that this node knows it. Every node can call it whenever it starts, even
// before it has joined its cluster. A topic that exists stays as it is, also if it differs from cfg. The one exception is
// log.protected=true, which Ensure adds if the topic has no value for that setting.
//
// Unlike the other calls, Ensure has no time limit of its own. It waits until the metadata has a leader, and until there
// are enough nodes for a new topic's replicas. Meanwhile it logs the reason every ten seconds. It doesn't wait for the
// leaders of the partitions, because appends and reads do that.
//
// It fails at once if waiting wouldn't help, as with [partition.ErrInvalid] or when the node stops. If ctx ends first, the
// error matches that of ctx, and says what was missing. After [partition.ErrUnknownOutcome] the topic may have been created.
func (c *Client) Ensure(ctx context.Context, name string, cfg Config) error {
	request, err := cfg.request(name, c.share)
	if err != nil {
		return err
	}
	system, ok := actors.From(c.system)
	if !ok {
		return errNoNode
	}
	e := &ensuring{client: c, request: request}
	logAt := system.Env().Boot() + ensureLogInterval
	var obstacle error
	for ctx.Err() == nil {
		err := e.attempt(ctx)
		if err == nil {
			return nil
		}
		if !mayPass(err) {
			return e.failure(err)
		}
		if obstacle == nil || ctx.Err() == nil { // otherwise it only says that ctx has ended
			obstacle = err
		}
		if now := system.Env().Boot(); now >= logAt {
			logAt = now + ensureLogInterval
			system.Log().Named("topics").Warn("waiting to make sure that a topic exists", zap.String("topic", name), zap.Error(obstacle))
		}
		if err := live.Sleep(ctx, c.system, ensurePause); err != nil {
			return e.failure(fmt.Errorf("%w: %w: %w", partition.ErrUnavailable, err, obstacle))
		}
	}
	return e.failure(errors.Join(fmt.Errorf("%w: %w", partition.ErrUnavailable, ctx.Err()), obstacle))
}

// ensuring is one call of Ensure.
type ensuring struct {
	client  *Client
	request *partition.CreateTopic
	// mayHaveEffect means that an attempt has created the topic, or may have.
	mayHaveEffect bool
}

// attempt reads first, because a creation can be refused although the topic exists, as during an upgrade.
func (e *ensuring) attempt(ctx context.Context) error {
	switch err := e.refresh(ctx); {
	case err == nil:
		return e.protect(ctx)
	case !errors.Is(err, partition.ErrNotFound):
		return err
	}
	answer, err := ask[proto.Message](ctx, e.client, e.request, defaultTimeout)
	if failure, ok := answer.(*partition.Failed); ok {
		err = failure.AsError()
	}
	switch {
	case err == nil:
		e.mayHaveEffect = true
	case errors.Is(err, partition.ErrUnknownOutcome):
		e.mayHaveEffect = true
		return err
	case !errors.Is(err, partition.ErrAlreadyExists):
		return err
	}
	if err := e.refresh(ctx); err != nil {
		return err
	}
	return e.protect(ctx) // another caller may have created the topic
}

// protect adds log.protected=true to the topic that refresh has found. An operator's "false" stays.
func (e *ensuring) protect(ctx context.Context) error {
	isWanted := slices.ContainsFunc(e.request.Settings, func(s *partition.Setting) bool {
		return s.Key == logsettings.Protected && s.Value == "true"
	})
	if !isWanted {
		return nil
	}
	t, _ := topicview.Of(e.client.system).Partition(e.request.Name, 0)
	if t == nil {
		return notFound("topic %q has just been deleted", e.request.Name)
	}
	if _, hasValue := t.SettingsMap()[logsettings.Protected]; hasValue {
		return nil
	}
	protected := []*metadata.TopicSetting{{Key: logsettings.Protected, Value: "true"}}
	err := e.client.write(ctx, t.Name, &metadata.UpdateTopicConfig{Name: t.Name, Id: t.Id, SetSettings: protected})
	if errors.Is(err, partition.ErrInvalid) { // the topic has no room for the setting, which mustn't stop an app
		log := actors.Of(e.client.system.Root).Log().Named("topics")
		log.Warn("a topic could not be protected", zap.String("topic", t.Name), zap.Error(err))
		return nil
	}
	return err
}

// refresh reads the topic from the metadata's majority into the node's view, which producers use to find a key's partition.
func (e *ensuring) refresh(ctx context.Context) error {
	refreshed, err := ask[*topicview.Refreshed](ctx, e.client, &topicview.Refresh{Topic: e.request.Name}, defaultTimeout)
	switch {
	case err == nil:
		return refreshed.Err
	case errors.Is(err, lifetime.ErrInterrupted):
		return lifetime.ErrStopped
	case errors.Is(err, partition.ErrUnknownOutcome): // a read has no effect
		return fmt.Errorf("%w: the topic could not be read in time", partition.ErrUnavailable)
	}
	return err
}

func (e *ensuring) failure(err error) error {
	if e.mayHaveEffect {
		return fmt.Errorf("%w: topic %q may have been created: %w", partition.ErrUnknownOutcome, e.request.Name, err)
	}
	return fmt.Errorf("make sure that topic %q exists: %w", e.request.Name, err)
}

// mayPass reports whether a later attempt of Ensure may succeed. A topic isn't found if it was deleted right after its creation.
func mayPass(err error) bool {
	is := func(target error) bool { return errors.Is(err, target) }
	if is(lifetime.ErrStopped) || is(lifetime.ErrInterrupted) {
		return false
	}
	return isTemporary(err) || is(partition.ErrNotEnoughNodes) || is(partition.ErrUnavailable) || is(partition.ErrUnknownOutcome) || is(partition.ErrNotFound)
}

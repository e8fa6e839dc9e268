package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/attempts"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	defaultTimeout = 10 * time.Second
	retryPause     = 100 * time.Millisecond
	// answerMargin is how long before the caller's deadline the manager gives up, because its answer says more than a timeout.
	answerMargin = 250 * time.Millisecond
)

var retryPauses = backoff.Policy{Min: retryPause, Max: retryPause}

var (
	errNoNode     = invalid("topics are managed through a node: outside the cluster, use package node/client")
	errNotRunning = fmt.Errorf("%w: the node has not loaded the metadata yet, or has stopped", partition.ErrUnavailable)
)

// retry makes attempts while they fail without effect for a reason that passes. Each gets the time that is
// left. It gives up after half of the time, so that the caller can still try another node.
func (c *Client) retry(ctx context.Context, attempt func(left time.Duration) error) error {
	system, ok := actors.From(c.system)
	if !ok {
		return errNoNode
	}
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%w: the request was not sent: %w", partition.ErrUnavailable, err)
	}
	env := system.Env()
	timeout := live.Remaining(ctx, defaultTimeout)
	deadline := env.Boot() + timeout
	loop := attempts.Loop{System: c.system, Pauses: retryPauses, Deadline: deadline - timeout/2}
	// An unknown outcome isn't temporary, so the last error speaks for all attempts.
	_, err := loop.Run(ctx, func() error { return attempt(deadline - env.Boot()) }, isTemporary)
	return err
}

func isTemporary(err error) bool {
	is := func(target error) bool { return errors.Is(err, target) }
	return is(errNotRunning) || is(partition.ErrNoLeader) || is(consensus.ErrDropped) || is(consensus.ErrReadTimeout) ||
		is(partition.ErrBusy) && !is(partition.ErrOverBudget) || is(partition.ErrUnavailable) && strings.HasSuffix(err.Error(), topicview.NotLoaded)
}

// ask sends one request to the node's partition manager, which answers with an A.
func ask[A, R any](ctx context.Context, c *Client, request R, limit time.Duration) (answer A, _ error) {
	res, err := lifetime.Of(c.system).Ask(ctx, c.system.NewLocalPID(actors.NameRing), request, limit)
	switch {
	case errors.Is(err, lifetime.ErrStopped):
		return answer, err
	case errors.Is(err, actors.ErrDeadLetter):
		return answer, errNotRunning
	}
	answer, ok := res.(A)
	if !ok {
		return answer, fmt.Errorf("%w: the change may or may not take effect: %w", partition.ErrUnknownOutcome, cmp.Or(err, actors.ErrAnswerType))
	}
	return answer, nil
}

// control sends a change that the controller must make.
func (c *Client) control(ctx context.Context, request proto.Message) error {
	return c.retry(ctx, func(left time.Duration) error {
		answer, err := ask[proto.Message](ctx, c, request, left)
		if failure, ok := answer.(*partition.Failed); ok {
			return failure.AsError()
		}
		return err
	})
}

func (c *Client) write(ctx context.Context, name string, command proto.Message) error {
	if err := checkName(name); err != nil {
		return err
	}
	return c.retry(ctx, func(left time.Duration) error {
		a, err := ask[*nodeview.TopicsAnswer[metadata.State]](ctx, c, &nodeview.WriteTopics{Command: command, Timeout: managerTimeout(left)}, left)
		if err != nil {
			return err
		}
		return a.Err
	})
}

// read sends a query to the metadata. Without a query it only gets the node's copy, which costs nothing.
func (c *Client) read(ctx context.Context, query proto.Message) (a *nodeview.TopicsAnswer[metadata.State], err error) {
	err = c.retry(ctx, func(left time.Duration) (err error) {
		if query == nil {
			a, err = ask[*nodeview.TopicsAnswer[metadata.State]](ctx, c, &nodeview.AwaitTopics[metadata.State]{}, left)
		} else {
			a, err = ask[*nodeview.TopicsAnswer[metadata.State]](ctx, c, &nodeview.ReadTopics{Query: query, Stale: c.stale, Timeout: managerTimeout(left)}, left)
		}
		switch {
		case errors.Is(err, lifetime.ErrInterrupted):
			return lifetime.ErrStopped
		case errors.Is(err, partition.ErrUnknownOutcome): // a read has no effect
			return fmt.Errorf("%w: the topics could not be read: %w", partition.ErrUnavailable, cmp.Or(ctx.Err(), context.DeadlineExceeded))
		case err != nil:
			return err
		case a.Err == nil && a.State == nil:
			return errNotRunning
		}
		return a.Err
	})
	return a, err
}

// managerTimeout is capped, because the manager doesn't notice when a caller with a distant deadline has left.
func managerTimeout(left time.Duration) time.Duration {
	return min(left-min(left/4, answerMargin), time.Minute)
}

func invalid(format string, args ...any) error {
	return &partition.Error{Code: partition.CodeInvalid, Message: fmt.Sprintf(format, args...)}
}

func notFound(format string, args ...any) error {
	return &partition.Error{Code: partition.CodeNotFound, Message: fmt.Sprintf(format, args...)}
}

func checkName(name string) error {
	if err := metadata.ValidTopicName(name); err != nil {
		return invalid("%v", err)
	}
	return nil
}

func checkText(what, text string) error {
	if len(text) > metadata.MaxConfigKey || !utf8.ValidString(text) {
		return invalid("the %s is %.50q, want at most %d bytes of UTF-8", what, text, metadata.MaxConfigKey)
	}
	return nil
}

func checkRange(what string, value, least, most int) error {
	if value < least || value > most {
		return invalid("%s is %d, want %d to %d", what, value, least, most)
	}
	return nil
}

// checkReplication accepts 0 for a value that is not given.
func checkReplication(factor, minimum int) error {
	if factor > 0 && minimum > factor {
		return invalid("the minimum of %d in-sync replicas is above the replication factor %d", minimum, factor)
	}
	return cmp.Or(checkRange("the replication factor", cmp.Or(factor, 1), 1, metadata.MaxReplicationFactor),
		checkRange("the minimum of in-sync replicas", cmp.Or(minimum, 1), 1, metadata.MaxReplicationFactor))
}

package backend

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/backoff"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// maxUnknownAnswers is the number of "outcome unknown" answers after which a write is given up. After a change of leadership the next
// answer is definite.
const maxUnknownAnswers = 4

var retries = backoff.Policy{Min: 20 * time.Millisecond, Max: 500 * time.Millisecond}

// Client sends requests to actors. It is safe for concurrent use.
type Client struct {
	AttemptTimeout time.Duration // per attempt

	system        *actor.ActorSystem
	pid           *actor.PID    // this node's replica of the metadata group
	partitions    *actor.PID    // partition manager
	leaderTimeout time.Duration // how long to retry while the group has no leader
	sessions      sessions
}

// New returns a client for this node's replica of the metadata group and for the partition manager. The timeout is that of an API request.
func New(system *actor.ActorSystem, meta, partitions *actor.PID, timeout time.Duration) *Client {
	return &Client{system: system, pid: meta, partitions: partitions, AttemptTimeout: timeout / 4, leaderTimeout: timeout / 2, sessions: sessions{opening: make(chan struct{}, 1)}}
}

// Query reads from the metadata: linearizably, or with stale from the local replica. If no answer arrives in time, the error has the
// code timeout.
func Query[T proto.Message](ctx context.Context, c *Client, request proto.Message, stale bool) (T, error) {
	res, _, err := c.askUntilFinal(ctx, newQuery(request, stale))
	out, err := consensus.Reply[T](res, err)
	return out, readError(err)
}

// QueryAll sends linearizable queries at the same time, so that they share a round of the group.
func QueryAll[T proto.Message](ctx context.Context, c *Client, requests []proto.Message) ([]T, []error) {
	results, faults := make([]T, len(requests)), make([]error, len(requests))
	var running sync.WaitGroup
	for i, request := range requests {
		running.Go(func() { results[i], faults[i] = Query[T](ctx, c, request, false) })
	}
	running.Wait()
	return results, faults
}

func newQuery(request proto.Message, stale bool) *consensus.Query {
	if stale {
		return consensus.NewStaleQuery(request)
	}
	return consensus.NewQuery(request)
}

// readError replaces an unknown outcome, because a read has no effect.
func readError(err error) error {
	if errors.Is(err, consensus.ErrUnknownOutcome) {
		return &client.Error{Code: client.CodeTimeout, Message: "no quorum of the metadata group answered in time: try again, or read with stale=true", Cause: err}
	}
	return err
}

// Propose writes to the metadata. Unless the error is ErrUnknownOutcome, a failed write had no effect.
func Propose[T proto.Message](ctx context.Context, c *Client, command proto.Message) (T, error) {
	var none T
	for {
		id, err := c.nextID(ctx)
		if err != nil {
			return none, err
		}
		res, unsure, err := c.askUntilFinal(ctx, consensus.NewProposeOnce(id.GetSession(), id.GetSequence(), command))
		out, err := consensus.Reply[T](res, err)
		expired := errors.Is(err, consensus.ErrSessionExpired)
		c.sessions.finish(id, expired)
		switch {
		case err != nil && unsure && !isFinal(err):
			return none, &client.Error{
				Code: client.CodeUnknownOutcome, Cause: consensus.ErrUnknownOutcome,
				Message: fmt.Sprintf("the write may or may not take effect, read before writing again: %v", err),
			}
		case !expired:
			return out, err
		}
		// No attempt was applied, so the write is repeated in another session.
	}
}

// isFinal reports whether the group rejected the command itself. Every attempt in the same session gets the same answer.
func isFinal(err error) bool {
	return errors.Is(err, consensus.ErrRefused) || errors.Is(err, consensus.ErrInvalid) || errors.Is(err, consensus.ErrTooLarge)
}

// askUntilFinal sends a message until the answer is final. unsure reports whether an attempt got no answer, so that its effect is
// unknown.
func (c *Client) askUntilFinal(ctx context.Context, message any) (res any, unsure bool, err error) {
	retryUntil, unknown := time.Now().Add(c.leaderTimeout), 0
	for pause := retries.Min; ; pause = retries.After(pause) {
		res, err = c.ask(ctx, message)
		switch res.(type) {
		case *consensus.Answer, *consensus.Proposed: // Reply would decode the result, which the caller does
			return res, unsure, err
		}
		_, verdict := consensus.Reply[proto.Message](res, err)
		switch {
		case errors.Is(verdict, consensus.ErrUnknownOutcome):
			unsure = true
			if err == nil {
				unknown++
			}
		case !isTemporary(verdict):
			return res, unsure, err
		}
		if unknown >= maxUnknownAnswers || !unsure && time.Now().After(retryUntil) || !Sleep(ctx, pause) {
			return res, unsure, err
		}
	}
}

// isTemporary reports whether the request had no effect and a retry may succeed soon.
func isTemporary(err error) bool {
	return errors.Is(err, consensus.ErrNotLeader) || errors.Is(err, consensus.ErrDropped) ||
		errors.Is(err, consensus.ErrBusy) && !errors.Is(err, consensus.ErrOverBudget) || errors.Is(err, consensus.ErrReadTimeout)
}

func (c *Client) ask(ctx context.Context, message any) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, c.AttemptTimeout)
	defer cancel()
	return live.Ask(ctx, c.system, c.pid, message)
}

// nextID returns the next proposal id, and opens a session if no open one has capacity. If it fails, nothing was written.
func (c *Client) nextID(ctx context.Context) (*consensus.ProposalID, error) {
	for {
		if id := c.sessions.next(time.Now()); id != nil {
			return id, nil
		}
		if err := c.openSession(ctx); err != nil {
			return nil, sessionError(err)
		}
	}
}

// openSession opens one session for all requests that wait for one.
func (c *Client) openSession(ctx context.Context) error {
	select {
	case c.sessions.opening <- struct{}{}:
		defer func() { <-c.sessions.opening }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if c.sessions.haveCapacity(time.Now()) {
		return nil // another request opened it
	}
	res, _, err := c.askUntilFinal(ctx, &consensus.OpenSession{})
	opened, err := consensus.Reply[*consensus.Session](res, err)
	if err == nil {
		c.sessions.add(opened.GetId(), time.Now())
	}
	return err
}

func sessionError(err error) error {
	out := APIError(err)
	if out.Code == client.CodeUnknownOutcome || out.Code == client.CodeInternal {
		out.Code = client.CodeUnavailable
	}
	out.Message = "no client session could be opened, nothing was written: " + out.Message
	return out
}

// Sleep waits. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

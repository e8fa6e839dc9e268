package backend

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/backoff"
	"github.com/hupe1980/rivven-cluster/internal/clientsession"
	"github.com/hupe1980/rivven-cluster/internal/fanout"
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

	// If a slow write fills the window of a session, later writes use another one. There is at most one
	// session more than there have been concurrent requests.
	sessions clientsession.Pool
	opening  chan struct{} // held by the request that opens a session
}

// New returns a client for this node's replica of the metadata group and for the partition manager. The timeout is that of an API request.
func New(system *actor.ActorSystem, meta, partitions *actor.PID, timeout time.Duration) *Client {
	return &Client{system: system, pid: meta, partitions: partitions, AttemptTimeout: timeout / 4, leaderTimeout: timeout / 2, opening: make(chan struct{}, 1)}
}

// Query reads from the metadata: linearizably, or with stale from the local replica. If no answer arrives in time, the error has the
// code timeout.
func Query[T proto.Message](ctx context.Context, c *Client, request proto.Message, stale bool) (T, error) {
	out, _, err := QueryAt[T](ctx, c, request, stale)
	return out, err
}

// QueryAt is [Query], and also returns the log index that the result reflects.
func QueryAt[T proto.Message](ctx context.Context, c *Client, request proto.Message, stale bool) (T, uint64, error) {
	res, _, err := c.repeat(ctx, &clientsession.Request{}, &consensus.Query{Request: consensus.Pack(request), Stale: stale})
	out, err := consensus.Reply[T](res, err)
	if errors.Is(err, consensus.ErrUnknownOutcome) { // a read has no effect
		err = &client.Error{Code: client.CodeTimeout, Message: "no quorum of the metadata group answered in time: try again, or read with stale=true", Cause: err}
	}
	answer, _ := res.(*consensus.Answer)
	return out, answer.GetIndex(), err
}

// QueryAll sends linearizable queries at the same time, so that they share a round of the group.
func QueryAll[T proto.Message](ctx context.Context, c *Client, requests []proto.Message) ([]T, []error) {
	results := make([]T, len(requests))
	return results, fanout.Wait(len(requests), len(requests), func(i int) (err error) {
		results[i], err = Query[T](ctx, c, requests[i], false)
		return err
	})
}

// Propose writes to the metadata. Unless the error is ErrUnknownOutcome, a failed write had no effect.
func Propose[T proto.Message](ctx context.Context, c *Client, command proto.Message) (T, error) {
	var none T
	packed := consensus.NewPropose(command).GetCommand()
	for {
		var r clientsession.Request
		proposal, err := c.number(ctx, &r, packed)
		if err != nil {
			return none, sessionError(err)
		}
		res, next, err := c.repeat(ctx, &r, proposal)
		r.Release()
		out, err := consensus.Reply[T](res, err)
		switch {
		case r.Unsure:
			return none, &client.Error{
				Code: client.CodeUnknownOutcome, Cause: consensus.ErrUnknownOutcome,
				Message: fmt.Sprintf("the write may or may not take effect, read before writing again: %v", err),
			}
		case next != clientsession.Renumber:
			return out, err
		}
	}
}

// repeat sends a message until the answer is final or waiting no longer pays. It returns what the last ask returned.
func (c *Client) repeat(ctx context.Context, r *clientsession.Request, message any) (any, clientsession.Next, error) {
	retryUntil, unknown := time.Now().Add(c.leaderTimeout), 0
	for pause := retries.Min; ; pause = retries.After(pause) {
		res, err := c.ask(ctx, message)
		next, failure := r.Judge(res, err)
		if err == nil && errors.Is(failure, consensus.ErrUnknownOutcome) {
			unknown++
		}
		// The client can take a request that had no effect to another node. Only this session can settle one that may have had.
		handBack := !r.Unsure && (errors.Is(failure, consensus.ErrShuttingDown) || time.Now().After(retryUntil))
		if next != clientsession.Retry || handBack || unknown >= maxUnknownAnswers || live.Sleep(ctx, nil, pause) != nil {
			return res, next, err
		}
	}
}

func (c *Client) ask(ctx context.Context, message any) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, c.AttemptTimeout)
	defer cancel()
	return live.Ask(ctx, c.system, c.pid, message)
}

// number returns the proposal for a command. If no session has room, it opens one for all requests that wait. If it fails, nothing was written.
func (c *Client) number(ctx context.Context, r *clientsession.Request, command *anypb.Any) (*consensus.Propose, error) {
	if proposal := c.sessions.Number(r, command); proposal != nil {
		return proposal, nil
	}
	select {
	case c.opening <- struct{}{}:
		defer func() { <-c.opening }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for {
		if proposal := c.sessions.Number(r, command); proposal != nil { // another request may have opened one meanwhile
			return proposal, nil
		}
		res, _, err := c.repeat(ctx, &clientsession.Request{}, &consensus.OpenSession{})
		opened, err := consensus.Reply[*consensus.Session](res, err)
		if err != nil {
			return nil, err
		}
		c.sessions.Add(opened.GetId())
	}
}

func sessionError(err error) error {
	out := APIError(err)
	if out.Code == client.CodeUnknownOutcome || out.Code == client.CodeInternal {
		out.Code = client.CodeUnavailable
	}
	out.Message = "no client session could be opened, nothing was written: " + out.Message
	return out
}

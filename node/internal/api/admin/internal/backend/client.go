package backend

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/pacing/clientsession"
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
	sessions clientsession.Sessions
	mu       sync.Mutex // for sessions, and the calls that it has
}

// New returns a client for this node's replica of the metadata group and for the partition manager. The timeout is that of an API request.
func New(system *actor.ActorSystem, meta, partitions *actor.PID, timeout time.Duration) *Client {
	return &Client{system: system, pid: meta, partitions: partitions, AttemptTimeout: timeout / 4, leaderTimeout: timeout / 2}
}

// Query reads from the metadata: linearizably, or with stale from the local replica. If no answer arrives in time, the error has the
// code timeout.
func Query[T proto.Message](ctx context.Context, c *Client, request proto.Message, stale bool) (T, error) {
	answer, err := c.Read(ctx, &consensus.Query{Request: consensus.Pack(request), Stale: stale})
	if err != nil {
		var none T
		return none, err
	}
	return consensus.Reply[T](answer, nil)
}

// Read is [Query] without the decoding. The answer also has the log index that it reflects.
func (c *Client) Read(ctx context.Context, q *consensus.Query) (*consensus.Answer, error) {
	call := c.send(ctx, &clientsession.Call{Message: q})
	if errors.Is(call.Err, consensus.ErrUnknownOutcome) { // a read has no effect
		return nil, &client.Error{Code: client.CodeTimeout, Message: "no quorum of the metadata group answered in time: try again, or read with stale=true", Cause: call.Err}
	}
	answer, _ := call.Answer.(*consensus.Answer)
	return answer, call.Err
}

// Propose writes to the metadata. Unless the error is ErrUnknownOutcome, a failed write had no effect.
func Propose[T proto.Message](ctx context.Context, c *Client, command proto.Message) (none T, err error) {
	switch call := c.send(ctx, &clientsession.Call{Command: consensus.NewPropose(command).GetCommand()}); {
	case call.LacksSession():
		return none, sessionError(call.Err)
	case call.Unsure:
		return none, &client.Error{
			Code: client.CodeUnknownOutcome, Cause: consensus.ErrUnknownOutcome,
			Message: fmt.Sprintf("the write may or may not take effect, read before writing again: %v", call.Err),
		}
	case call.Err != nil:
		return none, call.Err
	default:
		return consensus.Reply[T](call.Answer, nil)
	}
}

// send repeats a call until the answer is final or waiting no longer pays, and returns it.
//
// The sessions may move a call on from any goroutine, under the lock. So they only hand each step to the
// goroutine of the call, which does the waiting.
func (c *Client) send(ctx context.Context, call *clientsession.Call) *clientsession.Call {
	steps := make(chan func(), 2) // an attempt, and the opening of a session
	retryUntil, unknown := time.Now().Add(c.leaderTimeout), 0
	call.Ask = func(message proto.Message, then func(any, error)) {
		steps <- func() {
			res, err := c.ask(ctx, message)
			c.locked(func() { then(res, err) })
		}
	}
	call.Retry = func(again func()) bool {
		if call.Answer != nil && call.Unsure && errors.Is(call.Err, consensus.ErrUnknownOutcome) {
			unknown++
		}
		// The client can take a request that had no effect to another node. Only this session can settle one that may have had.
		handBack := !call.Unsure && (errors.Is(call.Err, consensus.ErrShuttingDown) || time.Now().After(retryUntil))
		if handBack || call.Elsewhere || unknown >= maxUnknownAnswers {
			return false
		}
		pause := retries.At(call.Retries)
		steps <- func() {
			if live.Sleep(ctx, nil, pause) != nil {
				close(steps)
				return
			}
			c.locked(again)
		}
		return true
	}
	call.Done = func() { close(steps) }
	c.locked(func() { c.sessions.Send(call) })
	for step := range steps {
		step()
	}
	c.locked(func() { c.sessions.Release(call) })
	return call
}

func (c *Client) locked(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

func (c *Client) ask(ctx context.Context, message any) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, c.AttemptTimeout)
	defer cancel()
	return live.Ask(ctx, c.system, c.pid, message)
}

func sessionError(err error) error {
	out := APIError(err)
	if out.Code == client.CodeUnknownOutcome { // that of opening the session, and not that of the write
		out.Message = "no quorum of the metadata group answered in time: try again"
	}
	if out.Code == client.CodeUnknownOutcome || out.Code == client.CodeInternal {
		out.Code = client.CodeUnavailable
	}
	if errors.Is(err, actors.ErrDeadLetter) { // the node may not have joined yet, which the server then says
		out.Cause = err
	}
	out.Message = "no client session could be opened, nothing was written: " + out.Message
	return out
}

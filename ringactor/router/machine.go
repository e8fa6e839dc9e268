package router

import (
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/pacing/clientsession"
	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reports/overloadreport"
)

var (
	// attemptTimeouts is how long a replica has to answer. It doubles each time that this was too short, because the group may only be slow.
	attemptTimeouts = backoff.Policy{Min: time.Second, Max: 16 * time.Second}
	attemptPauses   = backoff.Policy{Min: 20 * time.Millisecond, Max: 320 * time.Millisecond}
)

// forgiveAfter is how long after the last failure the replica of this node is tried again.
const forgiveAfter = 10 * time.Second

// machineRoute passes proposals and queries to the group of a replicated state machine. It asks the replica of this node if there is one, and otherwise any; each forwards
// what only the leader can do. Proposals carry a number of a client session, so that an attempt whose outcome is unknown can be repeated.
type machineRoute struct {
	r     *router
	kind  *kindRoute
	index uint32
	group string
	usage Limit

	// failures counts the replicas that were given up. It chooses the replica that is asked next.
	failures int
	failedAt time.Duration
	lastErr  error

	sessions clientsession.Sessions
	// gate keeps proposals here while the group is slow, where they can still be refused without an effect.
	gate loadshedding.Gate
}

// retry is the timer after which a request is sent again.
type retry struct{ again func() }

func newMachineRoute(k *kindRoute, index uint32) *machineRoute {
	return &machineRoute{
		r: k.r, kind: k, index: index, group: k.groupName(index),
		sessions: clientsession.Sessions{Single: true}, gate: loadshedding.Gate{MinWindow: loadshedding.ProposalWindow},
	}
}

func (m *machineRoute) String() string  { return m.kind.partitionName(m.index) }
func (m *machineRoute) waiting() *Limit { return &m.usage }

func (m *machineRoute) groupName() string { return m.group }

func (m *machineRoute) whyWaiting() string {
	if m.lastErr == nil {
		return fmt.Sprintf("%s did not answer in time", m)
	}
	return fmt.Sprintf("%s did not answer in time; an attempt failed with: %v", m, m.lastErr)
}

func (m *machineRoute) add(ctx actor.Context, q *request) {
	c := &clientsession.Call{Command: q.content, Abandoned: func() bool { return q.answered || q.to != destination(m) }}
	if q.operation == query {
		c.Command, c.Message = nil, &consensus.Query{Request: q.content}
	}
	choice, timeouts := m.failures, 0
	c.Ask = func(message proto.Message, then func(any, error)) {
		choice, q.ambiguous = m.failures, q.operation == propose && !c.LacksSession()
		timeout := max(attemptTimeouts.At(timeouts), min(2*m.gate.Usual(), attemptTimeouts.Max)) // a repetition adds to the group's load
		actors.Ask(ctx, m.replica(ctx), actors.WithTrace(q.trace, message), timeout, func(res any, err error) {
			if err != nil { // also callers with short deadlines get to another replica
				m.giveUp(choice)
			}
			if errors.Is(err, actors.ErrTimeout) {
				timeouts++
			}
			then(res, err)
		})
	}
	c.Retry = func(again func()) bool {
		q.ambiguous = c.Unsure && q.operation == propose
		if !errors.Is(c.Err, consensus.ErrSessionExpired) {
			m.giveUp(choice)
			m.failedAt, m.lastErr = m.r.env.Boot(), c.Err
		}
		pause := attemptPauses.At(c.Retries)
		m.r.env.After(pause+time.Duration(m.r.rand.Int64N(int64(pause))), ctx.Self(), &retry{again})
		return true // the request's deadline ends it
	}
	c.Done = func() {
		q.ambiguous = c.Unsure && q.operation == propose
		if q.ambiguous && !errors.Is(c.Err, consensus.ErrUnknownOutcome) {
			m.r.fail(ctx, q, c.Err.Error()) // the answer would deny that an earlier attempt may have taken effect
			return
		}
		answer, _ := c.Answer.(proto.Message)
		m.r.finish(ctx, q, answer)
	}
	q.call = c
	if q.operation == query {
		m.sessions.Send(c)
	} else {
		m.admit(ctx, q)
	}
}

// admit sends a proposal when it has its turn, or refuses it.
func (m *machineRoute) admit(ctx actor.Context, q *request) {
	now, c := m.r.env.Boot(), q.call
	q.ticket = &loadshedding.Ticket{Timeout: max(q.deadline-now, 1), Decide: func(admitted bool) {
		if admitted {
			m.sessions.Send(c)
			return
		}
		ctx.Send(ctx.Self(), &retry{func() { // not now, because the router may be in a loop over its requests
			if !c.Abandoned() {
				m.r.finish(ctx, q, overloadreport.Refusal())
			}
		}})
	}}
	m.gate.Enter(q.ticket, now)
}

func (m *machineRoute) forget(_ actor.Context, q *request, now time.Duration) {
	m.sessions.Release(q.call)
	if q.ticket != nil {
		m.gate.Leave(q.ticket, q.call.Answer != nil && q.call.Err == nil, now)
	}
}

// replica returns the actor to ask: first that of this node, and another one after each failure.
func (m *machineRoute) replica(ctx actor.Context) *actor.PID {
	id := actors.RaftName(m.group)
	local := ctx.ActorSystem().NewLocalPID(id)
	var candidates []*actor.PID
	if _, runs := ctx.ActorSystem().ProcessRegistry.GetLocal(id); runs {
		candidates = append(candidates, local)
		m.tryLocal(ctx, local)
	}
	for _, replica := range m.kind.replicas(m.index) {
		if address := m.r.table.Node(replica.GetNodeId()).GetAddress(); address != "" && replica.GetNodeId() != m.r.cfg.NodeID {
			candidates = append(candidates, actor.NewPID(address, id))
		}
	}
	if len(candidates) == 0 {
		return local // a dead letter, after which the request is sent again
	}
	return candidates[m.failures%len(candidates)]
}

// giveUp chooses the next replica after an attempt has failed. Attempts that fail together count
// once, so that no replica is skipped.
func (m *machineRoute) giveUp(choice int) {
	if choice == m.failures {
		m.failures++
	}
}

// tryLocal returns to the replica of this node once it reaches its leader. No request waits for that.
func (m *machineRoute) tryLocal(ctx actor.Context, local *actor.PID) {
	if m.failures == 0 || m.r.env.Boot()-m.failedAt <= forgiveAfter {
		return
	}
	m.failedAt = m.r.env.Boot()
	actors.Ask(ctx, local, &consensus.ReadIndex{}, attemptTimeouts.Min, func(res any, _ error) {
		if _, ok := res.(*consensus.ReadIndexed); ok {
			m.failures = 0
		}
	})
}

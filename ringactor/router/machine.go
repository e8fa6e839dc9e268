package router

import (
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backoff"
	"github.com/hupe1980/rivven-cluster/internal/clientsession"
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

	sessions clientsession.Pool // at most one
	opening  bool
	queue    []*request // proposals that wait for a number
}

// attempt is the timer after which a request is sent again, or a session is opened where request is nil.
type attempt struct {
	machine *machineRoute
	request *request
}

func newMachineRoute(k *kindRoute, index uint32) *machineRoute {
	return &machineRoute{r: k.r, kind: k, index: index, group: k.groupName(index)}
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
	if q.operation == query {
		m.ask(ctx, q)
		return
	}
	m.queue = append(m.queue, q)
	m.propose(ctx)
}

func (m *machineRoute) forget(ctx actor.Context, q *request, _ time.Duration) {
	q.call.Release()
	m.propose(ctx)
}

// propose sends the proposals that wait, as many as the session allows.
func (m *machineRoute) propose(ctx actor.Context) {
	for len(m.queue) > 0 {
		if q := m.queue[0]; m.serves(q) {
			if q.proposal = m.sessions.Number(&q.call, q.content); q.proposal == nil {
				m.openSession(ctx)
				return
			}
			m.ask(ctx, q)
		}
		m.queue = m.queue[1:]
	}
}

// serves reports whether a request still waits for this partition.
func (m *machineRoute) serves(q *request) bool { return !q.answered && q.to == destination(m) }

// openSession opens a session unless there is one. If its window is full, proposals wait.
func (m *machineRoute) openSession(ctx actor.Context) {
	if m.opening || m.sessions.Len() > 0 {
		return
	}
	m.opening = true
	choice := m.failures
	actors.Ask(ctx, m.replica(ctx), &consensus.OpenSession{}, attemptTimeouts.Min, func(res any, err error) {
		session, err := consensus.Reply[*consensus.Session](res, err)
		if err != nil {
			m.giveUp(choice)
			m.retry(ctx, nil, m.failures, err)
			return
		}
		m.sessions.Add(session.GetId())
		m.opening = false
		m.propose(ctx)
	})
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

// ask sends a request to a replica.
func (m *machineRoute) ask(ctx actor.Context, q *request) {
	choice := m.failures
	var request proto.Message = &consensus.Query{Request: q.content}
	if q.operation == propose {
		request, q.ambiguous = q.proposal, true
	}
	actors.Ask(ctx, m.replica(ctx), actors.WithTrace(q.trace, request), attemptTimeouts.At(q.timeouts), func(res any, err error) {
		if !m.serves(q) {
			if err != nil { // also callers with short deadlines get to another replica
				m.giveUp(choice)
			}
			return
		}
		m.onAnswer(ctx, q, choice, res, err)
	})
}

// onAnswer passes an answer on if it settles the request.
func (m *machineRoute) onAnswer(ctx actor.Context, q *request, choice int, res any, err error) {
	next, err := q.call.Judge(res, err)
	q.ambiguous = q.call.Unsure && q.operation == propose
	answer, _ := res.(proto.Message)
	switch {
	case next == clientsession.Finish && q.ambiguous && !errors.Is(err, consensus.ErrUnknownOutcome):
		m.r.fail(ctx, q, err.Error()) // the answer would deny that an earlier attempt may have taken effect
	case next == clientsession.Finish && answer != nil:
		m.r.finish(ctx, q, answer)
	case next == clientsession.Renumber:
		m.queue = append(m.queue, q)
		m.propose(ctx)
	default:
		if errors.Is(err, actors.ErrTimeout) {
			q.timeouts++
		}
		m.giveUp(choice)
		m.retry(ctx, q, q.attempts, err)
		q.attempts++
	}
}

func (m *machineRoute) retry(ctx actor.Context, q *request, attempts int, err error) {
	m.failedAt, m.lastErr = m.r.env.Boot(), err
	pause := attemptPauses.At(attempts)
	m.r.env.After(pause+time.Duration(m.r.rand.Int64N(int64(pause))), ctx.Self(), &attempt{m, q})
}

func (m *machineRoute) onAttempt(ctx actor.Context, q *request) {
	switch {
	case q == nil:
		m.opening = false
		m.propose(ctx)
	case m.serves(q):
		m.ask(ctx, q)
	}
}

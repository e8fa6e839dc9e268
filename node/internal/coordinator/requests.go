package coordinator

import (
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backoff"
	"github.com/hupe1980/rivven-cluster/internal/clientsession"
	"github.com/hupe1980/rivven-cluster/node/internal/coordapi"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const attemptTimeout = 2500 * time.Millisecond

var retries = backoff.Policy{Min: 20 * time.Millisecond, Max: 500 * time.Millisecond}

// write is the request to apply a command once.
type write struct {
	command *anypb.Any
	// needsEpoch is true if the command uses leases or tokens, which may be from before a restore.
	needsEpoch bool
}

// requests sends queries and commands to the metadata group until it gets a definite answer. Where
// one of its methods takes a function, it calls that after a success, and otherwise fails the call.
type requests struct {
	*coordinator
	supported bool // all nodes know the commands
	inEpoch   bool // this cluster has begun its epoch

	sessions       clientsession.Pool
	withoutSession []func(clientsession.Next, error) // the writes that wait while a session is opened
}

// repeat sends a message until the answer is definite, the call is over or its time is up.
func (r *requests) repeat(ctx actor.Context, c *call, request *clientsession.Request, message any, then func(res any, next clientsession.Next, err error)) {
	delay := retries.Min
	var attempt func()
	attempt = func() {
		timeout := min(attemptTimeout, c.deadline-r.env.Boot()+retries.Min)
		r.ask(ctx, r.cfg.Meta, actors.WithTrace(c.trace, message), timeout, func(res any, err error) {
			next, err := request.Judge(res, err)
			if next != clientsession.Retry || c.finished || r.env.Boot()+delay >= c.deadline {
				then(res, next, err)
				return
			}
			r.after(ctx, delay, attempt)
			delay = retries.After(delay)
		})
	}
	attempt()
}

func (r *requests) query(ctx actor.Context, c *call, q *consensus.Query, then func(*consensus.Answer)) {
	r.repeat(ctx, c, &clientsession.Request{}, q, func(res any, _ clientsession.Next, err error) {
		if m, ok := res.(*consensus.Answer); ok {
			then(m)
			return
		}
		r.fail(ctx, c, withoutEffect(err))
	})
}

// read is query for an answer that the actor itself needs.
func read[T proto.Message](ctx actor.Context, r *requests, c *call, q proto.Message, then func(result T, index uint64)) {
	r.query(ctx, c, consensus.NewQuery(q), func(m *consensus.Answer) {
		result, err := consensus.Reply[T](m, nil)
		if err != nil {
			r.fail(ctx, c, withoutEffect(err))
			return
		}
		then(result, m.GetIndex())
	})
}

// whenReady checks that all nodes know the commands, and begins the cluster's epoch if it is needed.
// A cluster that never uses it has no such entry in its log, and can go back to an older version.
func (r *requests) whenReady(ctx actor.Context, c *call, needsEpoch bool, then func()) {
	if r.supported && (r.inEpoch || !needsEpoch) {
		then()
		return
	}
	read(ctx, r, c, &metadata.GetCoordination{}, func(info *metadata.CoordinationInfo, _ uint64) {
		r.supported = r.supported || info.GetMinFeatureLevel() >= metadata.LevelCoordination
		r.inEpoch = r.inEpoch || info.GetRecord().GetCluster() == r.cfg.ClusterID
		switch {
		case c.finished:
		case r.supported && (r.inEpoch || !needsEpoch):
			then()
		case r.supported:
			r.beginEpoch(ctx, c, then)
		case info.GetMinFeatureLevel() > 0:
			r.fail(ctx, c, coordapi.Errorf(coordapi.ErrUnsupported, "a node has feature level %d, but transactions, leases and locks need %d: upgrade or remove it",
				info.GetMinFeatureLevel(), metadata.LevelCoordination))
		case r.env.Boot() >= c.deadline:
			r.fail(ctx, c, withoutEffect(errors.New("no node is registered yet")))
		default:
			r.after(ctx, retries.Min, func() { r.whenReady(ctx, c, needsEpoch, then) })
		}
	})
}

func (r *requests) beginEpoch(ctx actor.Context, c *call, then func()) {
	r.repeat(ctx, c, &clientsession.Request{}, consensus.NewPropose(metadata.NewEpoch(r.cfg.ClusterID, r.env.Now())), func(_ any, _ clientsession.Next, err error) {
		if err != nil {
			r.fail(ctx, c, withoutEffect(err))
			return
		}
		r.inEpoch = true
		then()
	})
}

func (r *requests) write(ctx actor.Context, c *call, w write, then func(*consensus.Proposed)) {
	r.whenReady(ctx, c, w.needsEpoch, func() { r.propose(ctx, c, w.command, then) })
}

func (r *requests) propose(ctx actor.Context, c *call, command *anypb.Any, then func(*consensus.Proposed)) {
	if c.finished {
		return
	}
	request := &clientsession.Request{}
	proposal := r.sessions.Number(request, command)
	if proposal == nil {
		r.openSession(ctx, func(next clientsession.Next, err error) {
			if err != nil && (next != clientsession.Retry || r.env.Boot()+retries.Max >= c.deadline) {
				r.fail(ctx, c, withoutEffect(err))
				return
			}
			r.propose(ctx, c, command, then)
		})
		return
	}
	r.repeat(ctx, c, request, proposal, func(res any, next clientsession.Next, err error) {
		request.Release()
		m, applied := res.(*consensus.Proposed)
		switch {
		case applied:
			then(m)
		case request.Unsure:
			r.fail(ctx, c, coordapi.Errorf(coordapi.ErrUnknownOutcome, "the write may or may not take effect, read before writing again: %v", err))
		case next == clientsession.Renumber && r.env.Boot() < c.deadline:
			r.propose(ctx, c, command, then)
		default:
			r.fail(ctx, c, withoutEffect(err))
		}
	})
}

// openSession opens one session for all writes that wait for one.
func (r *requests) openSession(ctx actor.Context, then func(clientsession.Next, error)) {
	if r.withoutSession = append(r.withoutSession, then); len(r.withoutSession) > 1 {
		return
	}
	r.repeat(ctx, &call{deadline: r.env.Boot() + attemptTimeout}, &clientsession.Request{}, &consensus.OpenSession{}, func(res any, next clientsession.Next, err error) {
		if m, ok := res.(*consensus.Session); ok {
			r.sessions.Add(m.GetId())
		}
		waiting := r.withoutSession
		r.withoutSession = nil
		for _, resume := range waiting {
			resume(next, err)
		}
	})
}

var errorsByReason = map[string]error{
	metadata.ReasonInvalid:     coordapi.ErrInvalid,
	metadata.ReasonLimit:       coordapi.ErrLimit,
	metadata.ReasonNotFound:    coordapi.ErrNotFound,
	metadata.ReasonLeaseEnded:  coordapi.ErrLeaseEnded,
	metadata.ReasonLocked:      coordapi.ErrLocked,
	metadata.ReasonReleased:    coordapi.ErrClaimReleased,
	consensus.ReasonOverBudget: coordapi.ErrLimit,
}

// withoutEffect translates the error of a request that has changed nothing.
func withoutEffect(err error) error {
	var failure *consensus.Error
	if errors.As(err, &failure) {
		if sort := errorsByReason[failure.Reason]; sort != nil {
			return coordapi.Errorf(sort, "%v", err)
		}
	}
	switch {
	case errors.Is(err, consensus.ErrTooLarge):
		return coordapi.Errorf(coordapi.ErrInvalid, "%v", err)
	case errors.Is(err, consensus.ErrInvalid): // the service has checked the request
		return coordapi.Errorf(coordapi.ErrUnsupported, "the leader doesn't know this request, upgrade it: %v", err)
	case errors.Is(err, consensus.ErrUnknownOutcome):
		err = errors.New("no quorum of the metadata answered in time")
	}
	return coordapi.Errorf(coordapi.ErrUnavailable, "%v: %v", coordapi.ErrUnavailable, err)
}

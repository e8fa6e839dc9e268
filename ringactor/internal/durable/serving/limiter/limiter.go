// Package limiter implements the actors that enforce the limits of package limits. Each limit has one limiter in the
// cluster, an ordinary actor that owns its ledger. Each node has an agent for each limit, which keeps the node's pool
// in step with the limiter.
package limiter

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/limits"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Kind is the kind of all limiters, whose keys are the names of the limits. The metadata stores this name.
const Kind = "rivven-limits"

const (
	// interval is the time between two renewals of a lease, and between two checks of the limit's note in the metadata.
	interval = time.Second
	// patience is for how long a request to the limiter or the metadata may take.
	patience   = 2 * time.Second
	retryDelay = 100 * time.Millisecond
)

// Props returns the props of the limiters. meta is the actor of the metadata, nil for the usual one.
func Props(meta *actor.PID) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return &limiter{meta: meta} })
}

// limiter is the actor that grants the permits of one limit. Two limiters may run at the same time, as any ordinary
// actors may. So it claims the limit's note, a record in the metadata, with a compare-and-set, and answers only while
// it has recently found the note to be its own.
type limiter struct {
	meta  *actor.PID
	id    ordinary.Identity
	env   actors.Env
	log   *zap.Logger
	alarm actors.Alarm

	ledger          *limits.Ledger // nil unless this limiter owns the limit's record in the metadata
	epoch, revision uint64
	// confirmedAt is when the limiter sent the last read or write that showed it still owns the limit's record in the metadata.
	confirmedAt time.Duration
	busy        bool // a request to the metadata is under way
	mustRead    bool // a write has failed, so revision may be out of date
	retryAt     time.Duration
	quietUntil  time.Duration

	requests []request // wait until the limiter has confirmed that it is in charge
	awaits   []request
	unsaved  []answer
}

type request struct {
	sender  *actor.PID
	message proto.Message
	since   time.Duration
}

// answer is a reply that is held back until the changes that it reports are saved in the metadata.
type answer struct {
	request
	changes uint64
}

// due is the timer message of limiters and agents.
type due struct{}

// IgnoreDeadLetterLogging keeps protoactor quiet about an actor that has just stopped.
func (*due) IgnoreDeadLetterLogging() {}

var errNoAuthority = &consensus.Refusal{Reason: "unavailable", Message: "the limit's actor is moving, or doesn't reach the metadata: try again"}

func (l *limiter) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		sys := actors.Of(ctx)
		l.id, l.env = ordinary.IdentityOf(ctx), sys.Env()
		l.log = sys.Log().Named("limits").With(zap.String("limit", l.id.Key))
		l.meta = cmp.Or(l.meta, sys.NewLocalPID(actors.RaftName(actors.GroupMeta)))
	case *actor.Stopping, *actor.Restarting:
		l.alarm.Stop()
	case *due:
		l.alarm.Stop()
		l.step(ctx)
	case *limits.Await:
		l.awaits = append(l.awaits, request{ctx.Sender(), m, l.env.Boot()})
		l.step(ctx)
	case *limits.Exchange:
		l.accept(ctx, m, m.GetDeclared())
	case *limits.Override:
		l.accept(ctx, m, m.GetValues())
	case *limits.Describe:
		l.accept(ctx, m, nil)
	}
}

func (l *limiter) accept(ctx actor.Context, m proto.Message, values *limits.Values) {
	if ctx.Sender() == nil {
		return
	}
	if err := values.Rule().Validate(); err != nil {
		ctx.Respond(&consensus.Refusal{Reason: "invalid", Message: fmt.Sprintf("limit %q: %v", l.id.Key, err)})
		return
	}
	l.requests = append(l.requests, request{ctx.Sender(), m, l.env.Boot()})
	l.step(ctx)
}

// step serves or times out the waiting requests, and keeps the note in the metadata up to date. It may be
// called at any moment.
func (l *limiter) step(ctx actor.Context) {
	now := l.env.Boot()
	inCharge := l.ledger != nil && now < l.confirmedAt+limits.Authority
	if inCharge {
		l.serve(ctx, now)
	}
	l.requests = sendIf(ctx, l.requests, func(r request) bool { return now >= r.since+patience }, errNoAuthority)
	l.awaits = sendIf(ctx, l.awaits, func(r request) bool {
		m, _ := r.message.(*limits.Await)
		return now >= r.since+interval || inCharge && l.ledger.HasOffers(m.GetNode())
	}, &limits.Await{})
	l.unsaved = slices.DeleteFunc(l.unsaved, func(a answer) bool {
		saved := l.ledger.HasSaved(a.changes)
		if saved {
			ctx.Send(a.sender, a.message)
		}
		return saved || now >= a.since+patience // then its caller has given up, with an unknown outcome
	})

	inUse := len(l.requests) > 0 || l.ledger != nil && (!l.ledger.IsIdle() || l.ledger.NeedsSaving(now))
	if inUse {
		l.sync(ctx, now)
	}
	if inUse || len(l.awaits) > 0 {
		l.alarm.Set(ctx, now+interval/4, &due{})
	}
}

// sendIf sends answer to the requests for which ends is true, and returns the remaining requests.
func sendIf(ctx actor.Context, requests []request, ends func(request) bool, answer any) []request {
	return slices.DeleteFunc(requests, func(r request) bool {
		ended := ends(r)
		if ended && r.sender != nil {
			ctx.Send(r.sender, answer)
		}
		return ended
	})
}

func (l *limiter) serve(ctx actor.Context, now time.Duration) {
	for _, r := range l.requests {
		mustSave := false
		switch m := r.message.(type) {
		case *limits.Exchange:
			// A node's report counts only once the node knows this limiter's epoch. Until then it would still accept
			// permits from the previous limiter.
			grant := &limits.Grant{}
			if m.GetEpoch() == l.epoch {
				grant, mustSave = l.ledger.Exchange(m, now), m.GetLeaving()
			}
			grant.Epoch, r.message = l.epoch, grant
		case *limits.Override:
			l.ledger.Override(m)
			r.message, mustSave = l.ledger.Usage(now), true
		default:
			r.message = l.ledger.Usage(now)
		}
		if mustSave {
			l.unsaved = append(l.unsaved, answer{r, l.ledger.Changes()})
		} else {
			ctx.Send(r.sender, r.message)
		}
	}
	l.requests = nil
	l.ledger.Advance(now)
	if at, ok := l.ledger.NextStarts(now); ok && !l.ledger.IsIdle() {
		l.alarm.Set(ctx, at, &due{})
	}
}

// sync saves or rereads the limit's record in the metadata when that is due, with at most one request under way.
func (l *limiter) sync(ctx actor.Context, now time.Duration) {
	switch {
	case l.busy:
	case now < l.retryAt:
		l.alarm.Set(ctx, l.retryAt, &due{})
	case l.ledger != nil && !l.mustRead && l.ledger.NeedsSaving(now):
		note, saved := l.ledger.Note(now, l.env.Now())
		note.Token, note.Epoch = l.id.Token, l.epoch
		l.write(ctx, note, saved)
	case l.ledger == nil || l.mustRead || now >= l.confirmedAt+interval:
		l.read(ctx)
	}
}

func (l *limiter) ask(ctx actor.Context, message proto.Message, then func(res any, err error) error) {
	l.busy = true
	actors.Ask(ctx, l.meta, message, patience, func(res any, err error) {
		l.busy = false
		if err := then(res, err); err != nil {
			l.retryAt = l.env.Boot() + retryDelay
			l.log.Debug("the note of the limit is out of reach", zap.Error(err))
		}
		l.step(ctx)
	})
}

var errReplaced = errors.New("a later actor has claimed the limit")

// read fetches the limit's record from the metadata to confirm that this limiter owns it. If it doesn't, read takes
// the record over, unless the owner has a higher fencing token.
func (l *limiter) read(ctx actor.Context) {
	sentAt := l.env.Boot()
	l.ask(ctx, consensus.NewQuery(&metadata.GetConfig{Key: limits.NotePrefix + l.id.Key}), func(res any, err error) error {
		stored, err := consensus.Reply[*metadata.ConfigEntry](res, err)
		if e, ok := errors.AsType[*consensus.Error](err); err != nil && (!ok || e.Reason != metadata.ReasonNotFound) {
			return err
		}
		note, err := limits.ParseNote(stored.GetValue())
		if err != nil {
			l.complain(err)
			return err
		}
		l.revision, l.mustRead = stored.GetRevision(), false
		if l.ledger != nil && note.GetEpoch() == l.epoch {
			l.confirmedAt = sentAt
			return nil
		}
		l.ledger, l.unsaved = nil, nil
		if note.GetToken() > l.id.Token {
			l.requests = sendIf(ctx, l.requests, func(request) bool { return true }, errNoAuthority)
			return errReplaced
		}
		note.Token, note.Epoch = l.id.Token, note.GetEpoch()+1
		l.write(ctx, note, func() { l.ledger, l.epoch = limits.NewLedger(note, l.env.Boot(), l.env.Now()), note.GetEpoch() })
		return nil
	})
}

func (l *limiter) write(ctx actor.Context, note *limits.Note, saved func()) {
	sentAt := l.env.Boot()
	value, _ := proto.Marshal(note) // can't fail, because a note contains only numbers
	command := &metadata.SetConfig{Key: limits.NotePrefix + l.id.Key, Value: value, ExpectedRevision: new(l.revision)}
	l.ask(ctx, consensus.NewPropose(command), func(res any, err error) error {
		changed, err := consensus.Reply[*metadata.ConfigChanged](res, err)
		if e, ok := errors.AsType[*consensus.Error](err); ok && e.Reason == metadata.ReasonLimit {
			l.complain(err)
		}
		l.mustRead = err != nil
		if err == nil {
			l.revision, l.confirmedAt = changed.GetRevision(), sentAt
			saved()
		}
		return err
	})
}

// complain logs, at most once a minute, that the limit's record in the metadata can't be parsed or stored.
func (l *limiter) complain(err error) {
	if now := l.env.Boot(); now >= l.quietUntil {
		l.quietUntil = now + time.Minute
		l.log.Error("the limit can't use its note in the metadata, so its activities wait", zap.Error(err))
	}
}

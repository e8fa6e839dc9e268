package dispatch

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// maxHold is how long a leader lets an append wait for the one that it must follow.
const maxHold = 5 * time.Second

// Append asks the dispatcher to store a batch. Its sender gets it back with the result, unless it has left. Appends
// for one partition are first sent in the order of their arrival.
type Append struct {
	Name
	// Batch has the events, the writer and the sequence. Sequences begin above 0, unless the app has chosen them.
	Batch *logpb.Batch
	// HasRecords says that the events are wrapped as records. If the topic turns out to have the other form, Convert
	// returns a batch to send instead, or the error with which the append ends.
	HasRecords bool
	Convert    func(b *logpb.Batch, toRecords bool) (*logpb.Batch, error)
	// These four are the fields of logpb.Append.
	Stamped, OnlyCall bool
	Follows           *uint64
	First             uint64
	// After is a position before any earlier call with this stamp. It counts only in the topic with the id AfterIn.
	After   topic.Position
	AfterIn string
	// OnlyIn is empty, or the id of the only topic that may get the batch.
	OnlyIn string
	// Deadline is on Env.Boot.
	Deadline time.Duration

	// These are the result: an error, or where the first event is.
	Err     error
	TopicID string
	At      topic.Position
	// Last and IsRepeat are the fields of the latest logpb.Outcome.
	Last     *uint64
	IsRepeat bool

	flags atomic.Uint32
	last  atomic.Pointer[error]
	// fence is the dispatcher's. The actor sets it before the flag exposed.
	fence *atomic.Uint64

	// The rest belongs to the actor.
	caller *actor.PID
	serial uint64
	since  time.Duration
	// doubtEpoch is the epoch of the last attempt that has had no clear answer, or 0. floor is a position of the log
	// from before the first such attempt.
	//
	// Say that the log was known to end at 500 when the first attempt left, and no answer came. The repeat names 500 as
	// its floor. If the log ends at 540 by then, the leader only has to find out whether the stamp is in those 40
	// events.
	doubtEpoch uint64
	floor      *logpb.Mark
	// isEarly means that its predecessor was still open when it was last sent.
	isEarly bool
	retry   Retry
}

// The flags of an Append.
const (
	exposed = 1 << iota // an attempt is on its way, or has had no clear answer
	gone                // its caller has left
)

// IgnoreDeadLetterLogging keeps users' events out of protoactor's log.
func (*Append) IgnoreDeadLetterLogging() {}

var (
	errNotSent  = errors.New("the request was not sent")
	errNoAnswer = errors.New("its leader has not answered")
)

// Leave prevents further attempts, and returns the error for a caller who doesn't wait for the result. It matches
// partition.ErrUnknownOutcome unless the batch is certainly not stored. Any goroutine may call it.
func (a *Append) Leave(cause error) error {
	mayHaveEffect, last := a.flags.Or(gone)&exposed != 0, errNotSent
	if err := a.last.Load(); err != nil {
		last = *err
	} else if mayHaveEffect {
		last = errNoAnswer
	}
	if mayHaveEffect {
		a.fence.Add(1)
	}
	if errors.Is(cause, lifetime.ErrStopped) {
		return a.Conclude(cause, mayHaveEffect)
	}
	return a.Conclude(TimeIsUp(cause, last), mayHaveEffect)
}

func (a *Append) isGone() bool { return a.flags.Load()&gone != 0 }

type stamp struct{ writer, sequence uint64 }

// fit gives the batch the form of the topic that it is about to be sent to.
func (a *Append) fit(r Route) error {
	if a.OnlyIn != "" && a.OnlyIn != r.Key.TopicID {
		return ErrDeleted
	}
	if a.HasRecords == r.HasRecords() || a.doubtEpoch != 0 { // one that is in doubt never goes to another topic
		return nil
	}
	converted, err := a.Convert(a.Batch, r.HasRecords())
	if err == nil {
		a.Batch, a.HasRecords = converted, r.HasRecords()
	}
	return err
}

// attempt fills in the message for a leader. end is a recent end of its log.
func (a *Append) attempt(m *logpb.Append, r Route, end *logpb.Mark, now time.Duration) {
	if a.doubtEpoch == 0 {
		a.TopicID, a.floor = r.Key.TopicID, end
	}
	m.Batch, m.Epoch, m.Repeat = a.Batch, r.Record.LeaderEpoch, a.doubtEpoch != 0
	m.Stamped, m.OnlyCall, m.Follows = a.Stamped, a.OnlyCall, a.Follows
	m.First = a.First
	if a.Follows != nil {
		m.HoldMs = uint32(min(maxHold, (a.Deadline-now)/2).Milliseconds())
	}
	if a.AfterIn == r.Key.TopicID {
		m.Floor = logpb.MarkOf(a.After)
	} else if m.Repeat || !a.Stamped || a.OnlyCall {
		m.Floor = a.floor
	}
}

// noteFailure records the error of an attempt in an epoch, and reports whether another attempt makes sense.
//
// An unknown outcome leaves the append in doubt. Say that an attempt in epoch 3 times out, and that the retry is refused
// because the leader is busy. The append stays in doubt, because the first attempt may still be stored. But if the leader
// of epoch 4 answers that the append is out of sequence, it lacks that attempt, which can then never be stored.
func (a *Append) noteFailure(err error, epoch uint64) (passes bool) {
	reason := ReasonOf(err)
	brokeChain := reason == logpb.ReasonOutOfSequence || reason == logpb.ReasonUnknownWriter
	switch {
	case errors.Is(err, partition.ErrUnknownOutcome):
		a.doubtEpoch = epoch
	case brokeChain && a.doubtEpoch < epoch: // a confirmed leader lacks the earlier attempts, so they are never stored
		a.doubtEpoch = 0
	}
	if brokeChain && a.isEarly {
		err = fmt.Errorf("%w: the append before it is still open", partition.ErrUnavailable)
	}
	a.last.Store(&err)
	if a.doubtEpoch == 0 {
		a.flags.And(^uint32(exposed))
	}
	isPatient := a.doubtEpoch != 0 || a.OnlyCall && !errors.Is(err, partition.ErrOverBudget) // a producer has a limit of its own
	return Passes(err, isPatient)
}

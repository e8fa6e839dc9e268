package postponed

import (
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/journal"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Queue holds the messages for the next run with an id. They are stored among the key's deferred requests.
//
// HasPostponed is set whenever a message waits, so other turns needn't look. The messages of a sender are taken up
// in their order, except that a join for the present run may pass them. Whoever changes what they wait for, or
// removes the key's reminders, calls Wake.
type Queue struct {
	run      *journal.Journal
	occupant Occupant
	// isTakingUp says that the turn handles a postponed message.
	isTakingUp bool
}

// For returns the queue of a key in one turn.
func For(run *journal.Journal, occupant Occupant) Queue { return Queue{run: run, occupant: occupant} }

// Occupant is the run that has the id now.
type Occupant interface {
	// IsEnding reports whether the run will read no further message, but can't be replaced yet.
	IsEnding() bool
}

func intentOf(m *replies.OpenRequest) stored.Intent {
	name, _, _ := strings.Cut(m.GetLabel(), "@")
	return stored.Intent(name)
}

func originIn(m *replies.OpenRequest) int64 {
	_, digits, _ := strings.Cut(m.GetLabel(), "@")
	origin, _ := strconv.ParseInt(digits, 10, 64) // AnyStep if there are none
	return origin
}

// IsStartOfChild reports whether a waiting message is a parent's start.
func IsStartOfChild(m *replies.OpenRequest) bool { return intentOf(m).StartsChild() }

func senderIn(m *replies.OpenRequest) string {
	return m.GetRequest().GetOtherKind() + "/" + m.GetRequest().GetOtherKey()
}

// AboutToEnd tells a caller why its message can't be taken now.
const AboutToEnd = "the run with this id is about to end, or earlier messages still wait for the next one"

// All returns the messages that wait, the oldest first.
func (q *Queue) All() []*replies.OpenRequest {
	if !q.run.HasPostponed {
		return nil
	}
	return replies.Postponed(turn.TxOf(inner(q.run.Turn)), q.run.ID)
}

func (q *Queue) postponedOfSender() []*replies.OpenRequest {
	return slices.DeleteFunc(q.All(), func(m *replies.OpenRequest) bool { return senderIn(m) != journal.SenderOf(q.run.Turn) })
}

// OfStep returns the waiting joins of one step of the turn's sender.
func (q *Queue) OfStep(origin int64) []*replies.OpenRequest {
	return slices.DeleteFunc(q.postponedOfSender(), func(m *replies.OpenRequest) bool { return originIn(m) != origin })
}

// MustWait reports whether the turn's message has to be postponed.
func (q *Queue) MustWait(i stored.Intent) bool {
	switch {
	case q.isTakingUp:
		return false
	case i.Replaces():
		return !q.run.NeedsUndoing() && (q.run.Forwards || q.occupant.IsEnding() || len(q.All()) > 0)
	}
	return len(q.postponedOfSender()) > 0
}

// JoinMustWait is MustWait for a join. A join that starts nothing follows the joins of its step, and the messages of
// its sender that are about to be taken up.
func (q *Queue) JoinMustWait(m stored.Join) bool {
	if m.Purpose == stored.ToStart {
		return m.Origin != q.run.Origin && q.MustWait(m.Intent())
	}
	if m.Origin == stored.AnyStep || !q.MustWait(m.Intent()) {
		return false
	}
	if m.Purpose == stored.ToKill { // it must not depend on a replay, so it waits only for its step to join the run again
		return !q.run.HasWaiter(journal.SenderOf(q.run.Turn), m.Origin) && len(q.OfStep(m.Origin)) > 0
	}
	return len(q.OfStep(m.Origin)) > 0 || q.nextPostponed(q.postponedOfSender()) != nil
}

// Postpone keeps the turn's message for later. The sender of a signal gets its answer now, because the old run may be
// waiting for that sender.
func (q *Queue) Postpone(i stored.Intent, origin int64) error {
	if !turn.CanPostpone(inner(q.run.Turn)) {
		return q.run.Busy(AboutToEnd)
	}
	all, order, size := q.All(), uint64(1), 0
	for _, m := range all {
		order, size = m.GetOrder()+1, size+m.SizeVT()
	}
	// A parent would mistake the refusal of a question for the end of its child.
	if i != stored.Cancelling && i != stored.AskingChild && (len(all) >= stored.MaxPostponed || size >= stored.MaxPostponedBytes) {
		return q.run.RefuseAsTooLarge("%d messages with %d bytes wait for the next run with this id, which is the limit: send this one later", len(all), size)
	}
	if i.IsJoin() {
		turn.PostponeWithAnswer(inner(q.run.Turn), order, i.Label(origin))
	} else {
		turn.Postpone(inner(q.run.Turn), order, i.Label(origin))
	}
	q.run.HasPostponed = true
	if len(all) > 0 && q.run.Stage == "" { // a turn for each new message, or steady senders would outpace the named reminder
		q.run.Turn.After(0, stored.TimerNamed(stored.TakeUpName))
	}
	q.Wake()
	return nil
}

// PostponeCancel postpones a cancellation. Cancellations are exempt from the queue's limit, so a sender's consecutive
// cancellations are stored only once.
func (q *Queue) PostponeCancel() error {
	if own := q.postponedOfSender(); intentOf(own[len(own)-1]) == stored.Cancelling {
		return nil
	}
	turn.Urge(inner(q.run.Turn))
	return q.Postpone(stored.Cancelling, stored.AnyStep)
}

// PostponeJoin postpones a parent's message, but refuses a start that would make the parent wait for itself.
func (q *Queue) PostponeJoin(m stored.Join) error {
	if m.Purpose == stored.ToStart && q.run.Phase.IsOpen() && (slices.Contains(m.Ancestors, q.run.Seed) || q.isParentOfSender()) {
		return stored.NewFailure(stored.ReasonEnded, "the function of the run with this id has returned, and the run can't be replaced while it waits for the sender").Refusal()
	}
	return q.Postpone(m.Intent(), m.Origin)
}

// isParentOfSender reports whether the turn's sender is a child that the run waits for. That is also true for a child
// that something else has started, and that therefore has other ancestors.
func (q *Queue) isParentOfSender() bool {
	q.run.Load()
	kind, key := q.run.Turn.Sender()
	return slices.ContainsFunc(q.run.OpenSteps(), func(number int) bool {
		s := q.run.AllSteps[number]
		return s.Sort == stored.Child && s.Name == kind && s.Key == key && s.Policy != stored.Detached
	})
}

// WithdrawChild refuses a step's waiting start of a child, and its other joins. So a parent that is cancelled
// or killed doesn't depend on the old run.
func (q *Queue) WithdrawChild(origin int64, why *stored.Failure) {
	for _, m := range q.OfStep(origin) {
		q.run.Turn.Reject(m.Token(), why.Refusal())
	}
	q.Wake()
}

// Wake sets the reminder that takes up postponed messages. Call it after anything that may unblock a
// message or remove the reminder.
func (q *Queue) Wake() {
	if (q.run.HasPostponed || q.run.Forwards) && !turn.KeepsReminder(inner(q.run.Turn), stored.TakeUpName) {
		q.run.SetTimer(stored.TakeUpName, 0)
	}
}

// nextPostponed returns the oldest message that needn't wait any longer, or nil. A join for the present run passes the
// messages for the next run, because the present run may need it in order to end.
func (q *Queue) nextPostponed(all []*replies.OpenRequest) *replies.OpenRequest {
	isOccupied, senderWaits, stepWaits := q.run.Forwards || q.run.NeedsUndoing() || q.occupant.IsEnding(), map[string]bool{}, map[int64]bool{}
	for _, m := range all {
		i := intentOf(m)
		waits := senderWaits[senderIn(m)] || isOccupied && i.Replaces()
		if i.IsJoin() && !i.StartsChild() {
			waits = stepWaits[originIn(m)]
		}
		if !waits {
			return m
		}
		senderWaits[senderIn(m)], stepWaits[originIn(m)] = true, true
	}
	return nil
}

// TakeUpNext passes the oldest message that needn't wait any longer to handle, as the message of this turn.
func (q *Queue) TakeUpNext(handle func(proto.Message) (proto.Message, error)) error {
	all := q.All()
	next := q.nextPostponed(all)
	if next == nil {
		q.run.HasPostponed = len(all) > 0
		return nil
	}
	q.run.HasPostponed, q.isTakingUp = len(all) > 1, true
	err := turn.TakeUp(inner(q.run.Turn), next, handle)
	q.Wake()
	return err
}

// inner returns the runtime's view of a turn.
func inner(t *ringactor.Turn) *turn.Turn { return (*turn.Turn)(t) }

package kindadmin

import (
	"context"
	"encoding/base64"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// A purge pauses its keys, and removes their pending work. Then it waits until the outboxes of all kinds have delivered
// what they had for these keys, and removes that too. Messages are never taken from their senders, because a message
// that is in flight could then arrive after the purge, and a call could fail twice.
//
// The cursor is all that a purge remembers. An abandoned purge leaves its keys paused.

const (
	purgePoll = 20 * time.Millisecond
	// purgePatience is how long a purge waits for a key to be unlocked, or for an outbox that delivers nothing.
	purgePatience = 3 * time.Second
	// purgePageWait is the total waiting time after which [Purge.Continue] returns a page to its caller.
	purgePageWait = time.Second
	// purgeStageLeaving is the Step.Stage in which a partition has removed all work, and only waits for its outbox.
	purgeStageLeaving = 5
	// purgeLockedKeys is how many locked keys of each partition the result of a purge lists at most.
	purgeLockedKeys = 10
)

// Purge removes the pending work of a key or of a whole kind, page by page.
type Purge struct {
	kind          Kind
	key           string
	keepReminders bool
	listSenders   func() ([]string, error)
}

// Purge prepares the purge of a key, or of the whole kind if key is "". listSenders returns the names of
// all durable kinds.
func (k Kind) Purge(key string, keepReminders bool, listSenders func() ([]string, error)) Purge {
	return Purge{k, key, keepReminders, listSenders}
}

// purge holds the state of one call of [Purge.Continue].
type purge struct {
	Purge
	senders []string // the names of all durable kinds; nil until they are needed
	sender  Kind     // the sending kind that the cursor names, once it is looked up
	cursor  *protocol.PurgeCursor
	out     *Purged
	waited  time.Duration
}

// Continue takes the next steps of the purge. cursor is "" at first, and then the Next of the previous result.
func (x Purge) Continue(ctx context.Context, cursor string) (*Purged, error) {
	p := &purge{Purge: x, cursor: &protocol.PurgeCursor{}, out: &Purged{}}
	p.out.Purged = inspection.Purged{Removed: map[inspection.Place]uint64{}, Unreached: []string{}, Paused: true}
	encoded, err := base64.RawURLEncoding.DecodeString(cursor)
	if err != nil || proto.Unmarshal(encoded, p.cursor) != nil || !p.hasValidCursor() {
		return nil, invalid(`after is %.50q, want the "next" of the page before`, cursor)
	}
	if err := checkText("key", p.key); err != nil {
		return nil, err
	}
	// If a page has something to report, it is returned without the error. The next page will meet that error again.
	if err := p.takeSteps(ctx); len(p.out.Removed)+len(p.out.Unreached)+len(p.out.Locked) == 0 && err != nil {
		return nil, err
	}
	if p.cursor.Phase != protocol.PurgeCursor_PHASE_DONE {
		encoded, _ = proto.Marshal(p.cursor) // encoding a cursor never fails
		p.out.Next = base64.RawURLEncoding.EncodeToString(encoded)
	}
	return p.out, nil
}

func (p *purge) takeSteps(ctx context.Context) error {
	for n := 0; n < pageRequests && p.waited < purgePageWait && p.cursor.Phase != protocol.PurgeCursor_PHASE_DONE; n++ {
		if err := p.step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (p *purge) hasValidCursor() bool {
	switch c := p.cursor; c.GetPhase() {
	case protocol.PurgeCursor_PHASE_PAUSING, protocol.PurgeCursor_PHASE_RESUMING:
		return true
	case protocol.PurgeCursor_PHASE_AWAITING_SENDERS: // walkSender checks the bookmark against the sending kind
		return c.GetAt() != nil
	case protocol.PurgeCursor_PHASE_REMOVING, protocol.PurgeCursor_PHASE_REMOVING_ARRIVALS:
		return c.GetAt() != nil && p.kind.isValid(c.GetAt())
	}
	return false
}

func (p *purge) step(ctx context.Context) (err error) {
	if p.senders == nil && p.cursor.GetPhase() != protocol.PurgeCursor_PHASE_PAUSING {
		if p.senders, err = p.listSenders(); err != nil {
			return err
		}
	}
	switch c := p.cursor; c.GetPhase() {
	case protocol.PurgeCursor_PHASE_PAUSING, protocol.PurgeCursor_PHASE_RESUMING:
		set, err := p.kind.setPause(ctx, &protocol.SetPause{Key: p.key, Paused: c.GetPhase() == protocol.PurgeCursor_PHASE_PAUSING, ForPurge: true})
		if err != nil {
			return err
		}
		p.out.Paused, c.At = set.Paused, nil
	case protocol.PurgeCursor_PHASE_AWAITING_SENDERS:
		if err := p.awaitSender(ctx); err != nil {
			return err
		}
	default:
		if err := p.remove(ctx); err != nil {
			return err
		}
	}
	if p.cursor.At == nil {
		p.beginNext()
	}
	return nil
}

// remove takes the next step of removing work in the cursor's partition. It moves on to the next partition if this one
// waits too long for receivers to confirm its messages. It also moves on if the partition doesn't answer and doesn't
// own the purged key, so that it can only have copies left by a split. awaitSender reports such outboxes later.
func (p *purge) remove(ctx context.Context) error {
	at := p.cursor.At
	hasKeys := func() bool { return p.key == "" || p.kind.reach.Of(p.key) == at.GetPartition() }
	stalled, err := p.walk(ctx, &p.kind, func(from *protocol.Bookmark) (*protocol.Stepped, error) {
		k := p.kind.reach
		if !hasKeys() {
			k.Patience = purgePatience
		}
		request := &protocol.Purge{Key: p.key, KeepReminders: p.keepReminders, From: from.GetStep()}
		return kindclient.Change[*protocol.Stepped](ctx, k, from.Partition, request)
	})
	if err != nil && (hasKeys() || ctx.Err() != nil || kindclient.IsSplit(err)) {
		return err
	}
	if stalled && hasKeys() && at.GetStep().GetStage() < purgeStageLeaving {
		p.waited = purgePageWait
		return p.leaveLocked(ctx, at)
	}
	if stalled || err != nil {
		p.cursor.At, p.waited = p.kind.advance(at, nil), purgePageWait
	}
	return nil
}

// leaveLocked makes the purge of a partition skip the keys that transactions keep locked. They are reported only in the
// purge's second pass, which removes the work of the keys that have been unlocked since the first.
func (p *purge) leaveLocked(ctx context.Context, at *protocol.Bookmark) error {
	list, err := kindclient.Read[*protocol.LockList](ctx, p.kind.reach, at.GetPartition(), &protocol.ListLocks{Key: p.key, Limit: purgeLockedKeys})
	if err != nil {
		return err
	}
	if len(list.GetLocks()) == 0 || at.GetStep().GetLeavesLocked() {
		return failf(partition.CodeUnavailable, `partition %d has removed nothing for %v: see whether it has locked keys with "rivven-node kinds locks %s"`,
			at.GetPartition(), purgePatience, p.kind.reach.Name)
	}
	at.Step.LeavesLocked = true
	if p.cursor.GetPhase() == protocol.PurgeCursor_PHASE_REMOVING_ARRIVALS {
		p.out.Locked = append(p.out.Locked, listOf(list.GetLocks(), (*protocol.LockView).GetKey)...)
	}
	return nil
}

// beginNext moves the cursor to the next kind whose outboxes the purge waits for, or to the purge's next phase.
func (p *purge) beginNext() {
	c := p.cursor
	c.At = &protocol.Bookmark{}
	if c.Phase == protocol.PurgeCursor_PHASE_REMOVING || c.Phase == protocol.PurgeCursor_PHASE_AWAITING_SENDERS {
		if later := slices.DeleteFunc(slices.Clone(p.senders), func(name string) bool { return name <= c.Sender }); len(later) > 0 {
			c.Phase, c.Sender = protocol.PurgeCursor_PHASE_AWAITING_SENDERS, slices.Min(later)
			return
		}
		c.Phase, c.Sender = protocol.PurgeCursor_PHASE_AWAITING_SENDERS, ""
	}
	c.Phase++
}

// awaitSender waits until one kind has delivered its messages for the purged keys. It reports a kind that doesn't
// answer or deliver, and leaves it out. Otherwise the trouble of any kind would keep the keys paused.
func (p *purge) awaitSender(ctx context.Context) error {
	stalled, err := p.walkSender(ctx)
	switch {
	case ctx.Err() != nil && err != nil:
		return err
	case errors.Is(err, partition.ErrNotFound): // the sending kind was deleted, with its outboxes
		p.cursor.At = nil
	case stalled || err != nil:
		p.out.Unreached, p.cursor.At, p.waited = append(p.out.Unreached, p.cursor.GetSender()), nil, purgePageWait
	}
	return nil
}

func (p *purge) walkSender(ctx context.Context) (stalled bool, _ error) {
	if name := p.cursor.GetSender(); p.sender.reach.Name != name {
		other, err := p.kind.reach.Other(ctx, name)
		if err != nil {
			return false, err
		}
		other.Patience = purgePatience
		p.sender = Kind{other}
	}
	if !p.sender.isValid(p.cursor.GetAt()) {
		return false, invalid("the cursor is not of kind %s", p.sender.reach.Name)
	}
	return p.walk(ctx, &p.sender, func(from *protocol.Bookmark) (*protocol.Stepped, error) {
		return kindclient.Read[*protocol.Stepped](ctx, p.sender.reach, from.Partition, &protocol.AwaitOutbox{Kind: p.kind.reach.Name, Key: p.key, From: from.GetStep()})
	})
}

// walk polls the cursor's partition with ask until it makes progress, and then updates the cursor. It adds the removed
// work to the result, and returns stalled after purgePatience without progress.
func (p *purge) walk(ctx context.Context, k *Kind, ask func(from *protocol.Bookmark) (*protocol.Stepped, error)) (stalled bool, _ error) {
	at := p.cursor.At
	for waited := time.Duration(0); waited < purgePatience; waited += purgePoll {
		answer, err := askAt(ctx, k, at, ask)
		if err != nil {
			return false, err
		}
		for i, count := range answer.GetRemoved() {
			if count > 0 && i < len(messages.AllPlaceNames) {
				p.out.Removed[inspection.Place(messages.AllPlaceNames[i])] += uint64(count)
			}
		}
		switch next := answer.GetNext(); {
		case next == nil:
			p.cursor.At = k.advance(at, nil)
			return false, nil
		case !proto.Equal(next, at.GetStep()):
			at.Step = next
			return false, nil
		}
		if err := k.reach.Sleep(ctx, purgePoll); err != nil {
			return false, failf(partition.CodeUnavailable, "the purge has run out of time: %v", err)
		}
		p.waited += purgePoll
	}
	return true, nil
}

package durable

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

const (
	// maxRuntimeMessage is like MaxMessage for the runtime's requests, which carry those of apps.
	maxRuntimeMessage = 2 * MaxMessage
	maxKeyPageBytes   = 1 << 20
	maxPageKeys       = 1024
)

// isOfRuntime reports whether a request is for the partition itself.
func isOfRuntime(key string, message *anypb.Any) bool {
	return key == "" && strings.HasPrefix(string(message.MessageName()), "rivven.effects.")
}

// serve answers the requests of the runtime that can be repeated freely, and so need no session.
// It returns nil for the others, which [batch.operate] gets.
func (b *batch) serve(r *request) *Reply {
	reply := &Reply{Number: r.number}
	request, err := consensus.Unpack(r.message)
	if err != nil {
		reply.Failed = failedf(partition.CodeInvalid, "the leader runs an older version: %v", err)
		return reply
	}
	var answer proto.Message
	switch m := request.(type) {
	case *effects.Deliver:
		switch {
		case r.refusal == timeRanOut:
			reply.Failed = r.refusal
		case !isDeliverable(m):
			reply.Failed = failedf(partition.CodeInvalid, "the delivery from kind %.100q is malformed", m.GetKind())
		default:
			answer = b.deliver(r, m)
		}
	case *effects.Fill:
		answer, reply.Failed = b.takeFill(r, m)
	case *effects.ReadEvents:
		answer, reply.Failed = b.readEvents(r, m)
	case *effects.ReadKeys:
		answer = b.base.readKeys(m, b.around.low.Int(lowered.PageKeys, maxPageKeys))
	default:
		return b.inspect(reply, request)
	}
	if reply.Failed == nil {
		reply.Message = consensus.Pack(answer)
	}
	return reply
}

func isDeliverable(m *effects.Deliver) bool {
	return m.GetEpoch().GetId() != 0 && m.GetKind() != "" && !slices.ContainsFunc(m.GetMessages(), func(it *effects.Item) bool {
		return !effects.Put(it).Valid() || it.GetOtherKey() == "" || len(it.GetOtherKey()) > MaxKey || it.SizeVT() > maxRecord-2*maxItemError
	})
}

func (b *batch) readEvents(r *request, m *effects.ReadEvents) (*effects.EventPage, *partition.Failed) {
	page, err := b.base.effectState().ReadEvents(m, b.base.share)
	if err != nil {
		return nil, newFailed(partition.CodeInvalid, effects.ReasonCursorLost, err.Error())
	}
	if m.GetNotify() && !page.GetMore() {
		r.router.watching = true
	}
	for i, e := range page.GetEvents() {
		if current := b.around.settings.Renames.Current(e.GetMessage()); current != e.GetMessage() {
			page.Events[i] = &effects.Event{Number: e.GetNumber(), Key: e.GetKey(), Message: current, TimeMs: e.GetTimeMs()}
		}
	}
	return page, nil
}

func (s State) readKeys(m *effects.ReadKeys, most int) *effects.KeyPage {
	first := string(m.GetPrefix())
	if bytes.Compare(m.GetAfter(), m.GetPrefix()) >= 0 {
		first = string(m.GetAfter()) + "\x00"
	}
	page, size, prefix := &effects.KeyPage{}, 0, string(m.GetPrefix())
	for key, state := range s.Keys(first) {
		if !strings.HasPrefix(key, prefix) {
			break
		}
		if !s.share.Owns(key) {
			continue
		}
		if len(page.Keys) == most || size > min(int(m.GetBytes()), maxKeyPageBytes) {
			page.More = true
			break
		}
		page.Keys = append(page.Keys, &effects.KeyState{Key: key, State: state})
		size += len(key) + len(state) + recordBytes
	}
	return page
}

// operate runs a request of an operator. Like a turn it takes effect at most once.
func (b *batch) operate(r *request) (*anypb.Any, *partition.Failed) {
	if !b.fits(r) {
		return nil, wrongModulus
	}
	request, _ := consensus.Unpack(r.message) // serve has checked it
	var err error
	switch m := request.(type) {
	case *effects.Resolve:
		err = b.resolve(m)
	default:
		return b.intervene(r, request)
	}
	if err != nil {
		return nil, failure(r.key, err)
	}
	return nil, nil
}

func (b *batch) resolve(m *effects.Resolve) error {
	it := b.effects.Item(m.GetNumber())
	switch {
	case it == nil || !b.base.share.Owns(it.GetKey()):
		return &partition.Error{Code: partition.CodeNotFound, Message: fmt.Sprintf("the partition has nothing pending with the number %d: it may have ended", m.GetNumber())}
	case it.GetPlace() == effects.Outbox:
		return invalidTurn("message %d is on its way, and may have arrived: it is sent again until kind %q confirms it or is deleted", it.GetNumber(), it.GetOtherKind())
	case m.GetDrop():
		b.drop(it)
		return nil
	}
	return b.retry(it)
}

// drop removes an item. A key that waits for it gets a Failure.
func (b *batch) drop(it *effects.Item) {
	const text = "an operator has dropped it"
	failure := failureOf(it.GetMessage(), reasonDropped, text)
	if it.GetPlace() == effects.Inbox {
		b.dequeue(it)
	} else {
		b.change(effects.Remove(it.GetNumber()))
	}
	switch {
	case it.GetPlace() == effects.Activities:
		b.enqueue(resultOf(it, failure))
	case it.GetCall():
		b.answerCall(it, failure)
	}
}

// retry makes an item due at once. A dead letter goes behind the messages between its keys.
func (b *batch) retry(it *effects.Item) error {
	switch {
	case it.GetWaits():
		return invalidTurn("message %d waits for message %d: retry or drop that one", it.GetNumber(), b.effects.FirstInInbox(it).GetNumber())
	case it.GetPlace() != effects.DeadLetters:
		b.change(effects.Put(it.Rescheduled(b.nowMs())))
	case it.GetKey() == "":
		return invalidTurn("dead letter %d only reports a gap: drop it", it.GetNumber())
	case it.GetOutgoing():
		b.change(effects.Remove(it.GetNumber()))
		b.post(it.Moved(effects.Outbox))
	case !b.hasRoom(effects.Inbox) && b.hasRoom(effects.DeadLetters): // if both are full, one must move
		return &partition.Error{Code: partition.CodeBusy, Reason: effects.ReasonOutboxFull, Message: "the partition's inbox is full: retry or drop its messages first"}
	default:
		b.change(effects.Remove(it.GetNumber()))
		b.enqueue(it.Moved(effects.Inbox))
	}
	return nil
}

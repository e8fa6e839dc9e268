package views

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Unanswered calls and deferred requests are listed only if an operator selects them explicitly, because a call also
// appears in an outbox, an inbox or among its receiver's deferred requests. They never count as stuck.

// listOpen returns a page of a table whose positions begin with the key. describe returns the view of a
// record without its message, or nil to leave the record out.
func listOpen[R store.Record](v *Partition, m *protocol.ListPending, t *store.Table[R], list protocol.Ref_List, describe func(R) (*protocol.PendingView, *anypb.Any)) *protocol.PendingList {
	s, out, prefix := m.GetSelection(), &protocol.PendingList{}, ""
	if s.GetStuck() {
		return out
	}
	if s.GetKey() != "" {
		prefix = table.Prefix(s.GetKey()).String()
	}
	last, examined, size := string(m.GetAfter().GetPosition()), 0, 0
	for at, encoded := range t.Rows(v.tx()).Range(prefix, last+"\x00") {
		if examined == MaxExamined || len(out.Pending) == pageLimit(m.GetLimit()) || size > shownPageBytes {
			out.Next = &protocol.Ref{List: list, Position: []byte(last)}
			break
		}
		last = at
		examined++
		view, message := describe(t.Decode(encoded))
		if view == nil || !v.State.Share.Owns(view.GetKey()) || !v.hasType(s, message) || s.GetId() != "" && s.GetId() != view.GetId() {
			continue
		}
		view.Ref, view.Place, view.State = &protocol.Ref{List: list, Position: []byte(at)}, s.GetPlace(), stateUnanswered
		if view.Message == nil {
			view.Message = v.showMessage(message)
		}
		out.Pending = append(out.Pending, view)
		size += proto.Size(view)
	}
	return out
}

func (v *Partition) describeCall(a *messages.Awaited) (*protocol.PendingView, *anypb.Any) {
	if !a.IsCall() {
		return nil, nil
	}
	view := &protocol.PendingView{
		Id: protocol.NewWorkID(protocol.SortCall, a.GetKey(), a.GetId()).String(), Key: a.GetKey(), Name: a.GetName(), SinceMs: a.GetSinceMs(),
		OtherKind: a.GetOtherKind(), OtherKey: a.GetOtherKey(), Outgoing: true, Call: true, DeadlineMs: v.deadlineOf(a),
	}
	if a.GetDeadlineMs() == 0 {
		view.Message = v.showType(a.GetMessage())
	}
	return view, a.GetMessage()
}

func (v *Partition) describeDeferred(open *replies.OpenRequest) (*protocol.PendingView, *anypb.Any) {
	it := open.GetRequest()
	view := &protocol.PendingView{
		Id: protocol.NewWorkID(protocol.SortDeferred, open.GetKey(), open.GetNonce()).String(), Key: open.GetKey(), Name: it.GetName(), SinceMs: it.GetSinceMs(),
		OtherKind: it.GetOtherKind(), OtherKey: it.GetOtherKey(), Call: it.GetCall(),
	}
	if !it.GetCall() && !open.IsPostponed() {
		view.Message = v.showType(it.GetMessage())
	}
	if !open.GetIdIsRandom() {
		view.RequestId = protocol.Encodable(string(open.GetId()), protocol.MaxRequestID)
	}
	return view, it.GetMessage()
}

// deadlineOf returns the deadline of a call or an activity in Unix milliseconds, or nil if it has none. a may be nil.
func (v *Partition) deadlineOf(a *messages.Awaited) *int64 {
	if a.GetDeadlineMs() == 0 {
		return nil
	}
	return new(v.TimeMs + a.GetDeadlineMs() - v.ElapsedMs)
}

// showType shows a message of which only the type was kept.
func (v *Partition) showType(message *anypb.Any) *protocol.Payload {
	return &protocol.Payload{Type: v.typeOf(message)}
}

func (v *Partition) typeOf(message *anypb.Any) string {
	return string(v.Settings.Renames.Current(message).MessageName())
}

func (v *Partition) hasType(s *protocol.Selection, message *anypb.Any) bool {
	return s.GetType() == "" || s.GetType() == v.typeOf(message)
}

// listPlace returns a page of pending work. Unlike listPending, it also handles unanswered calls and deferred requests.
func (v *Partition) listPlace(m *protocol.ListPending) *protocol.PendingList {
	switch m.GetSelection().GetPlace() {
	case messages.PlaceCalls:
		return listOpen(v, m, messages.AwaitedTable, protocol.Ref_LIST_CALLS, v.describeCall)
	case messages.PlaceDeferred:
		return listOpen(v, m, replies.Deferred, protocol.Ref_LIST_DEFERRED, v.describeDeferred)
	}
	return v.listPending(m)
}

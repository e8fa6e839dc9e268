package world

import (
	"errors"
	"fmt"
	"reflect"
	"runtime/debug"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
)

// Event is something that happened in the world: a fault, a write that became durable, a message that an actor is about to handle.
type Event struct {
	Kind    string // "crash", "restart", "wipe", "pause", "cut", "durable", "panic", "turn", …
	Node    int
	From    int // the node that a message came from, 0 for the actor's own
	Actor   string
	Message any // of a "turn"
	Detail  string
}

func (e Event) String() string {
	return strings.TrimSpace(fmt.Sprintf("%s %s %s", e.Kind, e.Actor, e.Detail))
}

// Match selects events; zero fields match anything.
type Match struct {
	Kind  string
	Node  int
	Actor string
	// Message is of the type that a "turn" must have; a nil pointer will do.
	Message any
	// Where, if set, must return true. It is called only if all other fields match.
	Where func(Event) bool
}

type matcher struct {
	match   Match
	f       func(Event)
	message reflect.Type
}

// On calls f for each event that matches. For a "turn" that is before the actor handles the message, and a fault that f makes takes effect
// at once.
func (w *World) On(m Match, f func(Event)) {
	x := &matcher{match: m, f: f}
	if m.Message != nil {
		x.message = reflect.TypeOf(m.Message)
		x.match.Kind = "turn"
	}
	w.matchers = append(w.matchers, x)
}

func (x *matcher) matches(e Event) bool {
	m := x.match
	return (m.Kind == "" || m.Kind == e.Kind) && (m.Node == 0 || m.Node == e.Node) && (m.Actor == "" || m.Actor == e.Actor) &&
		(x.message == nil || reflect.TypeOf(e.Message) == x.message) && (m.Where == nil || m.Where(e))
}

// Record counts an event, adds it to the trace and notifies those who asked for it with [World.On].
func (w *World) Record(e Event) {
	w.catchUp()
	w.Count(e.Kind)
	w.traceEvent(e)
	w.Notify(e)
}

// Notify calls those who asked for an event with [World.On], and leaves no trace of it.
func (w *World) Notify(e Event) {
	for _, x := range w.matchers { // those that are added meanwhile wait for the next event
		if x.matches(e) {
			x.f(e)
		}
	}
}

// beforeTurn does nothing unless a matcher waits for messages.
func (w *World) beforeTurn(m *mailbox, message any) {
	if w.config.BeforeTurn != nil {
		w.config.BeforeTurn(m.host, m.id, message)
	}
	if len(w.matchers) == 0 {
		return
	}
	e := Event{Kind: "turn", Node: m.host.id, Actor: m.id, Message: actor.UnwrapEnvelopeMessage(message)}
	if in, ok := e.Message.(*actors.Inbound); ok {
		e.Message = in.Message
		if from := w.HostAt(in.Peer.Address); from != nil {
			e.From = from.id
		}
	}
	w.Notify(e)
}

func (w *World) onPanic(m *mailbox, message, reason any) {
	w.Record(Event{Kind: "panic", Node: m.host.id, Detail: fmt.Sprintf("%s on %T: %v", m.id, message, reason)})
	if !w.config.AllowPanics && !isFatal(reason) {
		w.Fail("no actor panics", "%s on %T: %v\n%s", m, message, reason, stack())
	}
}

func isFatal(reason any) bool {
	err, ok := reason.(error)
	return ok && errors.Is(err, actors.ErrFatal)
}

func stack() string {
	lines := strings.Split(string(debug.Stack()), "\n")
	if len(lines) > 60 {
		lines = lines[:60]
	}
	return strings.Join(lines, "\n")
}

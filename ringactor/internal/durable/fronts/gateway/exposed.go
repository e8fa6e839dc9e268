package gateway

import (
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
)

// Exposed lists the messages and events that a kind offers over HTTP. Its methods return copies, because
// kinds share it.
type Exposed struct {
	messages []message
	events   []protoreflect.MessageType
}

type message struct {
	name    string // the message's name in URL paths
	request protoreflect.MessageType
	answer  protoreflect.MessageType
	sort    settings.MessageSort
}

// WithMessage exposes a type of request with the type of its answer. If the request is exposed already, only the
// answer's type is replaced.
func (e Exposed) WithMessage(request, answer protoreflect.MessageType) Exposed {
	e.messages = slices.Clone(e.messages)
	for i, m := range e.messages {
		if fullName(m.request) == fullName(request) {
			e.messages[i].answer = answer
			return e
		}
	}
	name := string(request.Descriptor().Name())
	if _, taken := e.message(name); taken {
		name = fullName(request)
	}
	e.messages = append(e.messages, message{name: name, request: request, answer: answer})
	return e
}

// Select keeps only the messages of a workflow that choose accepts, and records whether choose calls each a signal, a
// query or an update. It keeps all events.
func (e Exposed) Select(choose func(protoreflect.FullName) (settings.MessageSort, bool)) Exposed {
	selected := Exposed{events: e.events}
	for _, m := range e.messages {
		if sort, ok := choose(m.request.Descriptor().FullName()); ok {
			m.sort = sort
			selected.messages = append(selected.messages, m)
		}
	}
	return selected
}

// WithEvent adds a type of events.
func (e Exposed) WithEvent(event protoreflect.MessageType) Exposed {
	if !e.hasEvent(event) {
		e.events = append(slices.Clone(e.events), event)
	}
	return e
}

// message finds an exposed message by its full protobuf name, or else by the short name that it has in URL paths.
func (e Exposed) message(name string) (message, bool) {
	i := slices.IndexFunc(e.messages, func(m message) bool { return fullName(m.request) == name })
	if i < 0 {
		i = slices.IndexFunc(e.messages, func(m message) bool { return m.name == name })
	}
	if i < 0 {
		return message{}, false
	}
	return e.messages[i], true
}

func (e Exposed) messageNames() []string {
	var names []string
	for _, m := range e.messages {
		names = append(names, m.name)
	}
	return names
}

func (e Exposed) hasEvent(event protoreflect.MessageType) bool { return e.event(event) != nil }

// event returns the exposed event type that has the same name as like, or nil.
func (e Exposed) event(like protoreflect.MessageType) protoreflect.MessageType {
	if i := slices.IndexFunc(e.events, func(t protoreflect.MessageType) bool { return fullName(t) == fullName(like) }); i >= 0 {
		return e.events[i]
	}
	return nil
}

func fullName(t protoreflect.MessageType) string { return string(t.Descriptor().FullName()) }

package turn

import (
	"reflect"

	"google.golang.org/protobuf/proto"
)

// given remembers the messages that a handler has given to its turn, with their values at that time.
//
// A message is encoded when the handler returns, and programs may rely on that. But a handler that publishes its state,
// changes it and publishes it again means two values. So if the same pointer is given more than once, each use keeps the
// value that the message had at that moment.
type given struct {
	first   map[proto.Message]firstValue
	repeats bool
	copied  int // the total size of the copies, in bytes
}

type firstValue struct {
	copy     proto.Message
	repeated bool
}

// add returns the message itself when the handler first passes it to the turn, and a copy each further time.
func (g *given) add(m proto.Message) proto.Message {
	// The size check keeps a handler's loop from using up the memory with copies. Such a turn fails as too large in any case.
	if g.copied > maxTurnBytes || !hasIdentity(m) {
		return m
	}
	value := proto.Clone(m)
	g.copied += proto.Size(value)
	if first, ok := g.first[m]; ok {
		g.first[m], g.repeats = firstValue{first.copy, true}, true
		return value
	}
	if g.first == nil {
		g.first = map[proto.Message]firstValue{}
	}
	g.first[m] = firstValue{copy: value}
	return m
}

// now returns a copy of a message, so that the handler's later changes don't affect it.
func (g *given) now(m proto.Message) proto.Message {
	if g.copied > maxTurnBytes || m == nil {
		return m
	}
	g.copied += proto.Size(m)
	return proto.Clone(m)
}

// hasIdentity reports whether a message is a pointer, as all generated ones are. Others may not work
// as the key of a map.
func hasIdentity(m proto.Message) bool { return reflect.ValueOf(m).Kind() == reflect.Pointer }

// settle finds the messages that the handler has passed more than once, and replaces the first use of each with the copy
// made then.
func (t *Turn) settle() {
	if !t.given.repeats {
		return
	}
	restore := func(m *proto.Message) {
		if hasIdentity(*m) && t.given.first[*m].repeated {
			*m = t.given.first[*m].copy
		}
	}
	for i := range t.sent {
		restore(&t.sent[i].Message)
	}
	for i := range t.started {
		restore(&t.started[i])
	}
	for i := range t.published {
		restore(&t.published[i])
	}
	for i := range t.reminders {
		restore(&t.reminders[i].Message)
	}
}

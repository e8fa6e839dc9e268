package ringactor

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"regexp"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/fronts/gateway"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Typed is a kind of durable actors whose state is a plain Go value. See [Define].
type Typed[S any] struct {
	// Kind is what nodes run. [Kind.With] adds their activities.
	Kind

	state    *plain.Codec[S]
	version  int                                  // of the states that this program writes
	upgrades map[int]*upgrade[S]                  // by the version that they read
	handlers map[protoreflect.FullName]handler[S] // by message
	outcomes map[protoreflect.FullName]handler[S] // by result, and by the message of a Failure
	other    handler[S]
	declared []*plain.Type
	open     []exposure
	faults   []error
}

type handler[S any] func(*Turn, *S, proto.Message) (proto.Message, error)

// Define returns a kind of durable actors over plain Go values. Each key has a state of type S, which
// starts as the zero value. [Handle] adds the messages that the keys take:
//
//	type Cart struct{ Items []string }
//
//	var carts = ringactor.Define[Cart]("cart")
//
//	var add = ringactor.Handle(carts, "Add", func(t *ringactor.Turn, c *Cart, item string) (int, error) {
//		c.Items = append(c.Items, item)
//		return len(c.Items), nil
//	})
//
// Give carts.Kind to each node that should run it. All that [Durable] says of turns, guarantees and limits
// holds here too. Complete a kind while the program initializes, before a node or a harness gets it.
//
// Values are stored as JSON, under the names of their fields or those in their json tags. A node refuses
// to start with a type that would not come back as it was, such as one with an unexported field or a
// function. Fields that the program doesn't know are kept, so adding one is safe in a rolling deployment.
func Define[S any](name string, options ...KindOption) *Typed[S] {
	k := &Typed[S]{
		state: plain.For[S](), version: 1, upgrades: map[int]*upgrade[S]{},
		handlers: map[protoreflect.FullName]handler[S]{}, outcomes: map[protoreflect.FullName]handler[S]{},
	}
	k.Kind = Kind{Name: name, Type: metadata.KindDurable, Partitions: 1, ReplicationFactor: 3, autoSplit: true, handler: k.handle}
	k.settings.Plain = plain.Declared{Messages: map[protoreflect.FullName]*plain.Type{}, Collections: map[string]plain.Collection{}}
	stateType := k.declare(k.state, "State")
	stateType.Versions = storedStates[S]{k}
	if k.state.IsMessage() {
		k.fail("its state is a protobuf message: use Durable")
	}
	k.settings.State, k.settings.Checks = stateType, []func() error{k.check}
	k.hasMethod = func(t *plain.Type) bool { return k.handlers[t.FullName()] != nil }
	k.describePlain = k.describeTo
	decodeWith(&k.Kind, k.readState)
	k.exposed = []exposure{func(e gateway.Exposed) gateway.Exposed {
		for _, add := range k.open {
			e = add(e)
		}
		return e
	}}
	k.Kind = k.With(options...)
	return k
}

var identifier = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_]{0,63}$`)

func checkIdentifier(name string) error {
	if !identifier.MatchString(name) {
		return fmt.Errorf("%.100q is no name for a message: want a letter, and then up to 63 letters, digits or underscores", name)
	}
	return nil
}

// declare returns a new type of the kind. The name is checked, and what follows it is the runtime's.
func (k *Typed[S]) declare(form plain.Form, name string, suffix ...string) *plain.Type {
	t := plain.NewType(plain.Name(append([]string{k.Name, name}, suffix...)...), form)
	if slices.ContainsFunc(k.declared, func(other *plain.Type) bool { return other.FullName() == t.FullName() }) && len(suffix) == 0 {
		k.fail("the name %s is taken", name)
	}
	k.declared, k.faults = append(k.declared, t), append(k.faults, checkIdentifier(name), form.Check())
	k.settings.Plain.Messages[t.FullName()] = t
	return t
}

func (k *Typed[S]) fail(format string, args ...any) {
	k.faults = append(k.faults, fmt.Errorf(format, args...))
}

func (k *Typed[S]) check() error {
	faults := slices.Clone(k.faults)
	for _, name := range slices.Sorted(maps.Keys(k.handlers)) {
		if k.handlers[name] == nil {
			faults = append(faults, fmt.Errorf("%s is declared, but nothing has called its Implement", name.Name()))
		}
	}
	return errors.Join(faults...)
}

// handle is the durable.Handler of the kind.
func (k *Typed[S]) handle(t *Turn, before []byte, message proto.Message) ([]byte, proto.Message, error) {
	run := k.handlerOf(message)
	if run == nil {
		return nil, nil, Unhandled(message)
	}
	state, err := k.openState(turn.MemoryOf(inner(t)), before)
	if err != nil {
		return nil, nil, err
	}
	answer, err := run(t, &state.Value, message)
	if err != nil {
		return nil, nil, err
	}
	after, err := k.encodeState(t, state, before)
	return after, answer, err
}

func (k *Typed[S]) handlerOf(message proto.Message) handler[S] {
	var run handler[S]
	switch m := message.(type) {
	case *Failure:
		run = k.outcomes[proto.MessageName(m.Message)]
	default:
		if run = k.handlers[proto.MessageName(m)]; run == nil {
			run = k.outcomes[proto.MessageName(m)]
		}
	}
	if run == nil {
		return k.other
	}
	return run
}

// Otherwise gives a kind a handler for all messages that it has no other one for. With it, a key can
// take protobuf messages, such as the answers of a kind of [Durable].
func (k *Typed[S]) Otherwise(handle func(t *Turn, state *S, message proto.Message) (proto.Message, error)) {
	k.other = handle
}

// State is a key with its plain state.
type State[S any] struct {
	Key   string
	State S
}

// Scan is [Scan] for the kind. It leaves out the keys that have never been changed, or are deleted.
func (k *Typed[S]) Scan(ctx context.Context, n Node, options ...ScanOption) iter.Seq2[State[S], error] {
	return func(yield func(State[S], error) bool) {
		for stored, err := range Scan[*plain.Value](ctx, n, k.Kind, options...) {
			next := State[S]{Key: stored.Key}
			if err == nil {
				next.State, err = k.stateOf(stored.Key, stored.State.JSON())
			}
			if !yield(next, err) {
				return
			}
		}
	}
}

func (k *Typed[S]) stateOf(key string, stored []byte) (none S, _ error) {
	state, err := k.readState(stored)
	if err != nil {
		return none, unreadable(key, err)
	}
	return *state, nil
}

package turn

import (
	"errors"

	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// guard protects the node from the app's code. It keeps away the inputs that have crashed or blocked a process
// before, and it runs the functions of indexes so that a panic becomes an error. It implements indexes.Host.
type guard struct {
	*builder

	input *Request // the last input that was screened, to which a panic is attributed
}

// screen is called right before the app's code gets an input. Its verdict stops an input that has crashed or blocked a
// process before.
func (g *guard) screen(r *Request) Verdict {
	g.p.Runner.BeginTurn(r)
	g.input = r
	if g.p.Screen == nil || !g.p.hasAppCode() {
		return Verdict{}
	}
	return g.p.Screen(r)
}

// screenEdit is [guard.screen] for a state that the app's index functions get without a handler: from an operator, or
// from a committed transaction. These functions run even while the app is paused, because an import is one way to
// replace a state that crashes the handler.
func (g *guard) screenEdit(key string, state []byte) error {
	if s := &g.p.Settings; g.p.AppPaused || len(s.Indexes.List())+len(s.Uniques.List()) == 0 {
		return nil
	}
	r := indexing(key, state)
	r.IsStep = true
	return g.stopped(key, g.screen(r)).err()
}

// Screen implements indexes.App.
func (g *guard) Screen(key string, state []byte) (forGood bool, why error) {
	v := g.screen(indexing(key, state))
	return v.Condition == gate.SetAside || v.Condition == gate.Suspected, g.stopped(key, v).err()
}

// indexingURL is the placeholder message type by which [guard.screen] knows a call of index functions, which has no message.
const indexingURL = "type.googleapis.com/rivven.effects.v1.Indexed"

// indexing wraps a key's state as an input for [guard.screen], for when index functions run without a handler.
func indexing(key string, state []byte) *Request {
	return &Request{Key: key, Message: &anypb.Any{TypeUrl: indexingURL, Value: state}}
}

// Grow implements indexes.Host.
func (g *guard) Grow(write func()) { g.allowance.spend(g.tx, write) }

// CallApp runs code of the application other than its handler, and turns a panic into an error.
func (g *guard) CallApp(f func() error) (err error) {
	call := func() {
		defer func() {
			if fault := recover(); fault != nil {
				err = &panicError{protocol.Failedf(partition.CodePanicked, "its function panicked: %v", fault).AsError(), zap.StackSkip("", 1).String}
			}
		}()
		err = f()
	}
	if g.p.Watch == nil {
		call()
	} else {
		g.p.Watch(call)
	}
	if panicked, ok := errors.AsType[*panicError](err); ok {
		g.reportPanic(g.input, "an index: "+panicked.Error(), panicked.stack)
	}
	return err
}

// panicError is a panic of the app's code.
type panicError struct {
	error
	stack string
}

func (e *panicError) Unwrap() error { return e.error }

package replay

import (
	"reflect"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Code is all that a replay knows of its workflow. It doesn't change once the workflow is defined, and gives no access
// to a key.
type Code struct {
	Name string
	// Namespace begins the names of the workflow's messages.
	Namespace protoreflect.FullName
	Functions map[int]Function // by version
	// Version and Input belong to the newest function.
	Version int
	Input   plain.Form
	Types   []Source        // under their names in a schema
	Signals map[string]bool // by name
	// HasQueries says that runs are replayed even after they have ended.
	HasQueries bool
	// ErrorFor converts a failure to the *workflow.Error that apps expect, and nil to nil.
	ErrorFor func(*stored.Failure) error
}

// Function is a workflow's function over JSON.
type Function func(w *Run, input []byte) (result []byte, err error)

// OverJSON decodes the input of a function, waits for the run's delay, and encodes the result.
//
//go:noinline // or each call would compile its closure again
func OverJSON[In, Out any](f func(*Run, In) (Out, error)) Function {
	return func(w *Run, input []byte) ([]byte, error) {
		in, err := readInput[In](w, input)
		if err != nil {
			w.Park("the input can't be read as %v: %v", reflect.TypeFor[In](), err)
		}
		w.expect(stored.InputSource, plain.For[In]())
		w.checkValue(stored.InputSource, plain.For[In](), input)
		if delay := w.history.DelayMs; delay > 0 {
			if _, err := Get[struct{}](w.After(time.Duration(delay) * time.Millisecond)); err != nil {
				return nil, err
			}
		}
		out, err := f(w, in)
		if err != nil {
			return nil, err
		}
		result, err := plain.For[Out]().Encode(&out)
		if err != nil {
			w.Park("the result can't be stored: %v", err)
		}
		w.expect(stored.ResultSource, plain.For[Out]())
		return result, nil
	}
}

package ringactor

import (
	"context"
	"fmt"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// TypedProgress lets an attempt of an activity continue where an earlier attempt stopped. See [DefineProgress].
// Safe for concurrent use.
type TypedProgress[P any] struct{ t *plain.Type }

// DefineProgress declares the type in which an activity saves its progress. Call it at most once for each
// activity, while the program initializes. A node refuses to start if P can't be stored, and [Kind.CheckSchema]
// checks P together with the activity's other types.
//
//	var copied = ringactor.DefineProgress[int64](upload)
func DefineProgress[P, In, Out any](a *TypedActivity[In, Out]) *TypedProgress[P] {
	a.fault = plain.For[P]().Check()
	if a.progress != nil {
		a.fault = fmt.Errorf("the activity %s already has a type of progress: call DefineProgress only once for it", a.name)
	}
	a.progress = plain.NewType(plain.Name(a.name, "Progress"), plain.For[P]())
	return &TypedProgress[P]{a.progress}
}

// Save stores up to 256 KiB of progress for later attempts, and waits until that is committed. ctx is the
// context of the activity's function; with any other context, Save stores nothing. It fails with [ErrInvalid] if the
// value can't be stored, and otherwise as [Attempt.Emit] does.
func (p *TypedProgress[P]) Save(ctx context.Context, progress P) error {
	text, err := plain.For[P]().Encode(&progress)
	if err != nil {
		return protocol.Invalid("the progress can't be encoded: %v", err)
	}
	return ActivityOf(ctx).Progress(ctx, p.t.Of(text, nil))
}

// Last returns the latest progress that an earlier attempt has saved. It returns the zero value and false if there
// is none, or if another version of the program saved a value that doesn't fit P.
func (p *TypedProgress[P]) Last(ctx context.Context) (P, bool) {
	return valueIn[P](p.t, ActivityOf(ctx).LastProgress)
}

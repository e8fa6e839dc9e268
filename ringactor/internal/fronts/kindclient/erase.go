package kindclient

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

// The leaders do the work of an erasure. Its caller only begins it in each partition concerned, and waits.

// erasePatience is about how long [Kind.ContinueErasing] waits before it says what the erasure is waiting for.
const erasePatience = time.Second

// erasePhase sends one request to some partitions. Its name is the cursor.
type erasePhase struct {
	name     string
	action   protocol.Erase_Action
	ofValues bool // it is for the hidden kind, whose outboxes may still have the key's unique values
}

var erasePhases = []erasePhase{
	{"begin", protocol.Erase_ACTION_BEGIN, false},
	{"copies", protocol.Erase_ACTION_BEGIN_COPIES, false},
	{"wait", protocol.Erase_ACTION_ASK, false},
	{"values", protocol.Erase_ACTION_BEGIN_COPIES, true},
	{"wait-values", protocol.Erase_ACTION_ASK, true},
}

// CheckErasable refuses a string that no key can have.
func CheckErasable(key string) error {
	if key == "" || len(key) > protocol.MaxKey || !utf8.ValidString(key) {
		return protocol.Invalid("the key %.100q can't be erased: a key has 1 to %d bytes of UTF-8", key, protocol.MaxKey)
	}
	return nil
}

// Erase erases a key, and waits until that is complete or ctx ends. Without a deadline it waits as long as a request does.
func (k Kind) Erase(ctx context.Context, key string) error {
	end := k.Now().Add(live.Remaining(ctx, timeout))
	for cursor := ""; ; {
		next, waitsFor, err := k.ContinueErasing(ctx, key, cursor)
		if err != nil || next == "" {
			return err
		}
		if ctx.Err() != nil || !k.Now().Before(end) {
			return errors.Join(StillErasing(waitsFor), ctx.Err())
		}
		cursor = next
	}
}

// StillErasing returns the error for an erasure that has not ended in time.
func StillErasing(waitsFor string) error {
	return incomplete("it waits for " + cmp.Or(waitsFor, "the removal of the key's records"))
}

func incomplete(why string) error {
	return &partition.Error{Code: partition.CodeUnknownOutcome, Message: "the erasure is not complete, so repeat it: " + why}
}

// ContinueErasing takes the next steps of an erasure. cursor is "" at first, and then the previous next. The erasure is
// complete when next is "".
func (k Kind) ContinueErasing(ctx context.Context, key, cursor string) (next, waitsFor string, _ error) {
	at := slices.IndexFunc(erasePhases, func(p erasePhase) bool { return cursor == "" || p.name == cursor })
	if at < 0 {
		return "", "", protocol.Invalid(`after is %.50q, want the "next" of the answer before`, cursor)
	}
	if err := CheckErasable(key); err != nil {
		return "", "", err
	}
	for pause := splitPause / 4; at < len(erasePhases); {
		phase := erasePhases[at]
		answer, err := k.askErasing(ctx, key, phase)
		asks := phase.action == protocol.Erase_ACTION_ASK
		switch {
		case err != nil && at == 0:
			return "", "", err
		case err != nil:
			return "", "", incomplete(err.Error())
		case asks && answer.GetUnderWay(), at == 0 && !answer.GetUnderWay():
			if hasSlept := pause < erasePatience && k.Sleep(ctx, pause) == nil; !hasSlept {
				return phase.name, answer.GetWaitsFor(), nil
			}
			pause *= 2
		case asks && !answer.GetHasUniques():
			return "", "", nil
		default:
			at++
		}
	}
	return "", "", nil
}

// askErasing sends the request of a phase to its partitions, and combines their answers.
func (k Kind) askErasing(ctx context.Context, key string, phase erasePhase) (*protocol.Erasing, error) {
	m, all := &protocol.Erase{Action: phase.action, Key: key}, &protocol.Erasing{}
	if phase.ofValues {
		values, err := k.Other(ctx, unique.Kind)
		if errors.Is(err, partition.ErrNotFound) {
			return all, nil
		} else if err != nil {
			return nil, err
		}
		m.OtherKind, k = k.Name, values
	}
	answers, err := Retry(ctx, &k, func() ([]*protocol.Erasing, error) {
		asked := phase.partitionsIn(k.Kind, key)
		return gather(k, len(asked), func(i int) (*protocol.Erasing, error) { return Change[*protocol.Erasing](ctx, k, asked[i], m) })
	})
	for _, a := range answers {
		all.UnderWay, all.HasUniques = all.UnderWay || a.GetUnderWay(), all.HasUniques || a.GetHasUniques()
		all.WaitsFor = cmp.Or(all.WaitsFor, a.GetWaitsFor())
	}
	return all, err
}

func (p erasePhase) partitionsIn(k keymap.Kind, key string) []uint32 {
	switch own := k.Of(key); {
	case p.ofValues:
		return k.All()
	case p.action == protocol.Erase_ACTION_BEGIN:
		return []uint32{own}
	default: // only the descendants of the key's initial partition can have copies
		return slices.DeleteFunc(k.All(), func(index uint32) bool { return index%k.Partitions != own%k.Partitions })
	}
}

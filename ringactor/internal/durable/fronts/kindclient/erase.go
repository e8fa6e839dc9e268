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
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// The leaders do the work of an erasure. Its caller only begins it in each partition concerned, and waits.

// erasePatience is about how long [Kind.ContinueErasing] waits before it says what the erasure is waiting for.
const erasePatience = time.Second

// erasePhase sends one request to some partitions. Its name is the cursor.
type erasePhase struct {
	name   string
	action protocol.Erase_Action
	reach  eraseReach
}

// eraseReach says which partitions a phase is for.
type eraseReach int

const (
	// toOwner is the key's partition, and toRelatives all that descend from the same initial partition.
	toOwner eraseReach = iota
	toRelatives
	// toPeers is every kind whose keys may remember the answers of the key's transactions.
	toPeers
	// toValues is the hidden kind, whose outboxes may still have the key's unique values.
	toValues
)

var erasePhases = []erasePhase{
	{"begin", protocol.Erase_ACTION_BEGIN, toOwner},
	{"copies", protocol.Erase_ACTION_BEGIN_COPIES, toRelatives},
	{"wait", protocol.Erase_ACTION_ASK, toRelatives},
	{"answers", protocol.Erase_ACTION_BEGIN_COPIES, toPeers},
	{"wait-answers", protocol.Erase_ACTION_ASK, toPeers},
	{"values", protocol.Erase_ACTION_BEGIN_COPIES, toValues},
	{"wait-values", protocol.Erase_ACTION_ASK, toValues},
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
		case asks && !answer.GetHasUniques() && (phase.reach != toRelatives || len(answer.GetEarlierPeers()) == 0):
			return "", "", nil
		default:
			at++
		}
	}
	return "", "", nil
}

// askErasing sends the request of a phase to its partitions, and combines their answers.
func (k Kind) askErasing(ctx context.Context, key string, phase erasePhase) (*protocol.Erasing, error) {
	all := &protocol.Erasing{}
	switch phase.reach {
	case toValues:
		return all, k.askWholeKind(ctx, unique.Kind, key, phase.action, all)
	case toPeers:
		err := k.askPartitions(ctx, &protocol.Erase{Key: key}, toRelatives, all)
		hasUniques := all.GetHasUniques()
		for i := 0; i < len(all.EarlierPeers) && err == nil; i++ { // each answer may add the kinds before it in a transaction
			err = k.askWholeKind(ctx, all.EarlierPeers[i], key, phase.action, all)
		}
		all.HasUniques = hasUniques
		return all, err
	default:
		return all, k.askPartitions(ctx, &protocol.Erase{Action: phase.action, Key: key}, phase.reach, all)
	}
}

// askWholeKind does nothing if the kind doesn't exist.
func (k Kind) askWholeKind(ctx context.Context, name, key string, action protocol.Erase_Action, all *protocol.Erasing) error {
	m := &protocol.Erase{Action: action, Key: key}
	if name != k.Name {
		m.OtherKind = k.Name
	}
	other, err := k.Other(ctx, name)
	if errors.Is(err, partition.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	return other.askPartitions(ctx, m, toPeers, all)
}

// askPartitions adds the answers of the kind's partitions to all.
func (k Kind) askPartitions(ctx context.Context, m *protocol.Erase, reach eraseReach, all *protocol.Erasing) error {
	answers, err := Retry(ctx, &k, func() ([]*protocol.Erasing, error) {
		asked := reach.partitionsIn(k.Kind, m.GetKey())
		return gather(k, len(asked), func(i int) (*protocol.Erasing, error) { return Change[*protocol.Erasing](ctx, k, asked[i], m) })
	})
	for _, a := range answers {
		all.UnderWay, all.HasUniques = all.UnderWay || a.GetUnderWay(), all.HasUniques || a.GetHasUniques()
		all.WaitsFor = cmp.Or(all.WaitsFor, a.GetWaitsFor())
		for _, peer := range a.GetEarlierPeers() {
			if !slices.Contains(all.EarlierPeers, peer) {
				all.EarlierPeers = append(all.EarlierPeers, peer)
			}
		}
	}
	return err
}

func (r eraseReach) partitionsIn(k keymap.Kind, key string) []uint32 {
	switch own := k.Of(key); r {
	case toOwner:
		return []uint32{own}
	case toRelatives:
		return slices.DeleteFunc(k.All(), func(index uint32) bool { return index%k.Partitions != own%k.Partitions })
	default:
		return k.All()
	}
}

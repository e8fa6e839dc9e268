package unique

import (
	"cmp"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// atOnce limits the background transactions that claim values: none begins while this many keys of the
// partition are locked.
const atOnce = 256

// Fill is a leader's progress in claiming the values of keys that existed before a unique index did.
//
// Each claim is a transaction, which may fail. So the leader repeats its pass over the keys, from the first key whose
// claim was wrong, until a pass finds nothing to do. Turns keep the claims of earlier keys correct. The progress isn't
// stored: a new leader begins again, and quickly gets past the keys that are done.
type Fill struct {
	of    []*Declaration // the unique indexes that are being filled
	after string         // the last key that this pass has visited
	// again says that another pass is needed. It starts after inOrder, the key up to which all claims were correct.
	again   bool
	inOrder string

	// Examined counts the keys of the first pass.
	Examined uint64
	repeats  bool
	// Waits says that the leader should pause before it calls [Keeper.Fill] again.
	Waits bool
	// Blocked says that the next key has a state that only another version of the app can read.
	Blocked bool
}

// NeedsFill reports whether [Keeper.Fill] has anything to do.
func (k *Keeper) NeedsFill() bool {
	for _, u := range k.Uniques.List() {
		if k.nextDeclaration(u) != nil {
			return true
		}
	}
	return len(k.unfilled()) > 0
}

// unfilled returns the indexes that need a pass over the keys, if the program can compute their values.
func (k *Keeper) unfilled() (all []*Declaration) {
	if Declarations.Len(k.Tx) == 0 {
		return nil
	}
	for d := range Declared(k.Tx) {
		u, needsPass := k.Uniques.Named(d.GetIndex()), !d.GetFilled() && !d.Waits() || d.GetStage() == Checking
		if needsPass && (d.GetRetired() || u.IsActive() && d.Fits(k.editionOf(u))) {
			all = append(all, d)
		}
	}
	return all
}

// Advance moves each of the given unique indexes to its next stage, unless its stored declaration has changed in the
// meantime. An index that is being removed loses its declaration instead.
func (k *Keeper) Advance(all []*Declaration) {
	for _, d := range all {
		switch {
		case !proto.Equal(d, Declarations.Get(k.Tx, d.GetIndex())):
		case d.GetRetired():
			Declarations.Delete(k.Tx, d.GetIndex())
		default:
			Declarations.Put(k.Tx, d.Advanced())
		}
	}
}

// Fill continues the pass in which existing keys claim or release their unique values, and returns the progress for the
// next call. It calls goesOn before each key, and stops if that returns false.
func (k *Keeper) Fill(at Fill, goesOn func() bool) Fill {
	of := k.unfilled()
	if !slices.EqualFunc(of, at.of, func(x, y *Declaration) bool { return proto.Equal(x, y) }) {
		at = Fill{of: of}
	}
	at.Waits, at.Blocked = true, false
	if len(of) == 0 || at.after == "" && k.hasLockBefore(of) {
		return at
	}
	if i := slices.IndexFunc(of, func(d *Declaration) bool { return d.GetStage() == Closing }); i >= 0 {
		k.Advance(of[i : i+1])
		return Fill{}
	}
	for key := range keystates.Table.Rows(k.Tx).Range("", at.after+"\x00") {
		if crowded := k.Host.LockedKeys() >= atOnce; crowded || !goesOn() {
			at.Waits = crowded
			return at
		}
		inOrder, blocked := k.fillKey(key, of)
		if blocked {
			at.Blocked = true
			return at
		}
		if !inOrder && !at.again {
			at.again, at.inOrder = true, at.after
		}
		at.after = key
		if !at.repeats {
			at.Examined++
		}
	}
	if at.again {
		return Fill{of: of, after: at.inOrder, Examined: at.Examined, repeats: true, Waits: true}
	}
	k.Advance(of)
	return Fill{}
}

// hasLockBefore reports whether a key is still locked by a transaction that may have been prepared before these unique
// indexes were declared.
func (k *Keeper) hasLockBefore(all []*Declaration) bool {
	newest := slices.MaxFunc(all, func(x, y *Declaration) int { return cmp.Compare(x.GetSinceMs(), y.GetSinceMs()) })
	return k.Host.HasLockFrom(newest.GetSinceMs())
}

// fillKey reports whether a key's claims, the unique values that are recorded for it, match its state. If not, it
// begins a transaction for the first wrong claim. A state that only another version of the app can read blocks the
// fill, because its value is unknown and could collide with any other.
func (k *Keeper) fillKey(key string, all []*Declaration) (inOrder, blocked bool) {
	if !k.Share.Owns(key) {
		return true, false
	}
	state := keystates.Get(k.Tx, key)
	forGood, setAside := k.Host.Screen(key, state)
	if setAside != nil && !forGood {
		return false, false
	}
	for _, d := range all {
		have := Get(k.Tx, key, d.GetIndex())
		var value string
		var err error
		if setAside == nil || d.GetRetired() {
			value, err = k.valueIn(d, state)
		} else {
			err = setAside
		}
		if errors.Is(err, partition.ErrUnavailable) {
			return false, true
		}
		want := &Claim{Key: key, Index: d.GetIndex(), Value: value}
		if err != nil {
			want.Conflict = protocol.Encodable(protocol.FailedFrom(key, err).GetMessage(), maxErrorText)
		}
		if !k.fillClaim(d, have, want) {
			return false, false
		}
	}
	return true, false
}

// fillClaim reports whether have, the unique value that is recorded for a key, is right for the index's stage. want is
// the value that the key's state gives. If have is wrong, fillClaim begins to correct it.
func (k *Keeper) fillClaim(d *Declaration, have, want *Claim) (inOrder bool) {
	none := &Claim{Key: want.GetKey(), Index: want.GetIndex()}
	switch {
	case d.GetLost() && have.Owned() != "":
		k.reclaim(nil, none) // the stored owners were lost, so there is nothing to release
	case want.GetValue() == have.GetValue() && (want.GetValue() != "" || want.GetConflict() == have.GetConflict()):
		return true
	case d.GetStage() == Checking:
		closing := proto.CloneOf(d)
		closing.Stage, closing.Filled, closing.SinceMs = Closing, false, k.TimeMs
		Declarations.Put(k.Tx, closing)
	case have.Owned() != "": // release the old value separately: if the new value is taken, the abort would undo the release
		k.reclaim(have, none)
	case d.GetStage() == Releasing:
		return true
	default:
		k.reclaim(have, want)
	}
	return false
}

// reclaim changes which unique value a key claims, without changing its state. If that can't be done now, a later pass
// does it.
func (k *Keeper) reclaim(have, want *Claim) {
	var e Edit
	if want.Owned() != "" {
		e.Filled = want
	}
	if err := k.change(&e, have, want); err == nil {
		k.Host.Reclaim(want.GetKey(), e)
	}
}

// RetryConflicts lets keys whose unique value was taken by another key claim it again, because that owner may have
// given it up. It starts after last, and returns the claim to pass to the next call, or nil once it has tried all.
func (k *Keeper) RetryConflicts(last *Claim, goesOn func() bool) *Claim {
	for d := range Declarations.Range(k.Tx, "", last.GetIndex()) {
		after := ""
		if d.GetIndex() == last.GetIndex() {
			after = last.GetKey()
		}
		for key := range Conflicts(k.Tx, d.GetIndex(), after) {
			if k.Host.LockedKeys() >= atOnce || !goesOn() {
				return last
			}
			last = Get(k.Tx, key, d.GetIndex())
			if d.GetFilled() && !k.isClosed(d) && last.GetValue() != "" && k.Share.Owns(key) {
				k.reclaim(last, &Claim{Key: key, Index: d.GetIndex(), Value: last.GetValue()})
			}
		}
	}
	return nil
}

// FirstOrphanedValues searches a partition of the hidden kind for unique values that belong to a deleted kind. It
// returns the prefix of their keys, or "" if there are none. It looks at one key for each kind.
func FirstOrphanedValues(tx *store.Tx, directory keymap.Directory) string {
	for from := ""; ; {
		key, _, ok := keystates.Table.Rows(tx).From(from)
		if !ok {
			return ""
		}
		a, valid := ParseAddress(key)
		if !valid {
			from = key + "\x00"
			continue
		}
		if current := directory.Kind(a.Kind).ID; current > a.KindID || current == 0 && directory.Absent(a.Kind, a.KindID) {
			return a.OfKind()
		}
		from = a.OfKind() + "\xff"
	}
}

// DropOrphans deletes the unique values of a deleted kind that [FirstOrphanedValues] finds. It calls goesOn before each
// value, and stops if that returns false.
func (k *Keeper) DropOrphans(goesOn func() bool) {
	prefix := FirstOrphanedValues(k.Tx, k.Directory)
	if prefix == "" {
		return
	}
	for key := range keystates.Table.Rows(k.Tx).Range(prefix, "") {
		if !goesOn() {
			return
		}
		k.Host.DropValue(key)
	}
}

package turn

import (
	"cmp"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/claims"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/transactions"
)

// claimsAtOnce is the number of locked keys at which a partition begins no further transaction of its own.
const claimsAtOnce = 256

// ClaimFill is how far a leader has got in giving the keys that are older than a unique index their claims.
//
// Each claim is a transaction, which may fail. So a pass over the keys is followed by another one, from the first key
// that was not in order, until one finds nothing to do. Turns keep the keys before that in order. Nothing of this is
// stored: a new leader begins again, and quickly gets past the keys that are done.
type ClaimFill struct {
	of    []*claims.Declaration // those that are being filled
	after string                // the last key of this pass
	// again says that another pass is needed, after the key inOrder.
	again   bool
	inOrder string

	// Examined counts the keys of the first pass.
	Examined uint64
	repeats  bool
	// Waits says that the next step should follow after a pause.
	Waits bool
	// Blocked says that the next key has a state that only another program can read.
	Blocked bool
}

// NeedsClaims reports whether [Batch.FillClaims] has anything to do.
func NeedsClaims(tx *store.Tx, p *Partition, level uint32) bool {
	for _, u := range p.Settings.Uniques.List() {
		if p.nextDeclaration(tx, u, level) != nil {
			return true
		}
	}
	return len(p.unfilled(tx)) > 0
}

// unfilled returns the indexes that need a pass over the keys, without those whose values the program can't compute.
func (p *Partition) unfilled(tx *store.Tx) (all []*claims.Declaration) {
	if claims.Declarations.Len(tx) == 0 {
		return nil
	}
	for d := range claims.Declared(tx) {
		u, needsPass := p.Settings.Uniques.Named(d.GetIndex()), !d.GetFilled() && !d.Waits() || d.GetStage() == claims.Checking
		if needsPass && (d.GetRetired() || u.IsActive() && d.Fits(p.editionOf(u))) {
			all = append(all, d)
		}
	}
	return all
}

// AdvanceUniques ends the present stage of those declarations that have not changed since.
func (b *Batch) AdvanceUniques(all []*claims.Declaration) {
	for _, d := range all {
		switch {
		case !proto.Equal(d, claims.Declarations.Get(b.tx, d.GetIndex())):
		case d.GetRetired():
			claims.Declarations.Delete(b.tx, d.GetIndex())
		default:
			claims.Declarations.Put(b.tx, d.Advanced())
		}
	}
}

// FillClaims does the next step of a fill, and returns where to go on.
func (b *Batch) FillClaims(r *Request, at ClaimFill) ClaimFill {
	of := b.p.unfilled(b.tx)
	if !slices.EqualFunc(of, at.of, func(x, y *claims.Declaration) bool { return proto.Equal(x, y) }) {
		at = ClaimFill{of: of}
	}
	at.Waits, at.Blocked = true, false
	if len(of) == 0 || at.after == "" && b.hasLockBefore(of) {
		return at
	}
	if i := slices.IndexFunc(of, func(d *claims.Declaration) bool { return d.GetStage() == claims.Closing }); i >= 0 {
		b.AdvanceUniques(of[i : i+1])
		return ClaimFill{}
	}
	step := b.newStep(r)
	for key := range keystates.Table.Rows(b.tx).Range("", at.after+"\x00") {
		if crowded := transactions.Locks.Len(b.tx) >= claimsAtOnce; crowded || !step.goesOn() || step.left < recordsPerStep-1 && b.p.Runner.TimeIsUp() {
			at.Waits = crowded
			return at
		}
		inOrder, blocked := b.fillKey(key, of)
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
		return ClaimFill{of: of, after: at.inOrder, Examined: at.Examined, repeats: true, Waits: true}
	}
	b.AdvanceUniques(of)
	return ClaimFill{}
}

// hasLockBefore reports whether a key has an intent that may not know of the declarations yet.
func (b *Batch) hasLockBefore(all []*claims.Declaration) bool {
	newest := slices.MaxFunc(all, func(x, y *claims.Declaration) int { return cmp.Compare(x.GetSinceMs(), y.GetSinceMs()) })
	for lock := range transactions.LocksAfter(b.tx, "") {
		if lock.GetSinceMs() <= newest.GetSinceMs() && b.base.Share.Owns(lock.GetKey()) {
			return true
		}
	}
	return false
}

// fillKey reports whether a key has its claims. Otherwise it begins a transaction for the first that is wrong.
// A key whose state has another program's version blocks the fill, because any value could be the one that it has.
func (b *Batch) fillKey(key string, all []*claims.Declaration) (inOrder, blocked bool) {
	if !b.base.Share.Owns(key) {
		return true, false
	}
	r := &Request{Key: key, Message: &anypb.Any{TypeUrl: indexingURL, Value: keystates.Get(b.tx, key)}}
	b.p.Runner.BeginTurn(r)
	setAside := b.screen(r)
	if setAside != nil && !r.Final {
		return false, false
	}
	for _, d := range all {
		have := claims.Get(b.tx, key, d.GetIndex())
		var value string
		var err error
		if setAside == nil || d.GetRetired() {
			value, err = b.valueIn(d, r.Message.GetValue())
		} else {
			err = setAside.AsError()
		}
		if errors.Is(err, partition.ErrUnavailable) {
			return false, true
		}
		want := &claims.Claim{Key: key, Index: d.GetIndex(), Value: value}
		if err != nil {
			want.Conflict = protocol.Encodable(protocol.FailedFrom(key, err).GetMessage(), maxErrorText)
		}
		if !b.fillClaim(d, have, want) {
			return false, false
		}
	}
	return true, false
}

// fillClaim reports whether a key's claim is as the stage of its index needs it. Otherwise it begins to correct it.
func (b *Batch) fillClaim(d *claims.Declaration, have, want *claims.Claim) (inOrder bool) {
	none := &claims.Claim{Key: want.GetKey(), Index: want.GetIndex()}
	switch {
	case d.GetLost() && have.Owned() != "":
		b.reclaim(nil, none) // there is nothing to release
	case want.GetValue() == have.GetValue() && (want.GetValue() != "" || want.GetConflict() == have.GetConflict()):
		return true
	case d.GetStage() == claims.Checking:
		closing := proto.CloneOf(d)
		closing.Stage, closing.Filled, closing.SinceMs = claims.Closing, false, b.Entry.TimeMs
		claims.Declarations.Put(b.tx, closing)
	case have.Owned() != "": // the old value goes first and alone, because a violation would undo its release
		b.reclaim(have, none)
	case d.GetStage() == claims.Releasing:
		return true
	default:
		b.reclaim(have, want)
	}
	return false
}

// reclaim changes the claim of a key whose state stays as it is. If that can't be done now, a later pass does it.
func (b *Batch) reclaim(have, want *claims.Claim) {
	key := want.GetKey()
	e := b.unchanged(key)
	if want.Owned() != "" {
		e.filled = want
	}
	if !b.IsLocked(key) && b.changeClaim(&e, have, want) == nil {
		_, _ = b.finishTurn(&Request{Key: key}, &e)
	}
}

// RetryConflicts lets the next keys with a conflict claim their values again, because the owners may have given them up.
// It goes on after the claim that it has returned last time, which is nil at the end.
func (b *Batch) RetryConflicts(r *Request, last *claims.Claim) *claims.Claim {
	step := b.newStep(r)
	for d := range claims.Declarations.Range(b.tx, "", last.GetIndex()) {
		after := ""
		if d.GetIndex() == last.GetIndex() {
			after = last.GetKey()
		}
		for key := range claims.Conflicts(b.tx, d.GetIndex(), after) {
			if transactions.Locks.Len(b.tx) >= claimsAtOnce || !step.goesOn() {
				return last
			}
			last = claims.Get(b.tx, key, d.GetIndex())
			if d.GetFilled() && !b.p.isClosed(d) && last.GetValue() != "" && b.base.Share.Owns(key) {
				b.reclaim(last, &claims.Claim{Key: key, Index: d.GetIndex(), Value: last.GetValue()})
			}
		}
	}
	return nil
}

// FirstOrphanedValues returns the prefix of the first values in a partition of the hidden kind whose owners' kind is
// deleted, or "". It looks at one key for each kind.
func FirstOrphanedValues(tx *store.Tx, directory keymap.Directory) string {
	for from := ""; ; {
		key, _, ok := keystates.Table.Rows(tx).From(from)
		if !ok {
			return ""
		}
		a, valid := claims.ParseAddress(key)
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

// DropValues removes the next values with a prefix that [FirstOrphanedValues] has returned, and reports whether there were any.
func (b *Batch) DropValues(r *Request, prefix string) bool {
	step := b.newStep(r)
	for key := range keystates.Table.Rows(b.tx).Range(prefix, "") {
		if !step.goesOn() {
			break
		}
		if !b.IsLocked(key) {
			b.setState(key, nil)
		}
	}
	return step.hasChanged()
}

package turn

import (
	"bytes"
	"fmt"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/claims"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/store"
)

// errClaims is the answer to an operator's request to a partition, which can't wait for a transaction.
var errClaims = &partition.Error{Code: partition.CodeUnavailable, Reason: protocol.ReasonClaims, Message: "the change concerns a unique value, which this program can't do: upgrade it"}

// declareUniques brings the partition's declarations in line with the program, before the first turn of a batch.
// A declaration that the program doesn't mention stays, so that nobody changes its values unnoticed.
func (b *Batch) declareUniques() {
	if b.declared || b.filling || !b.hasWork() {
		return
	}
	b.declared = true
	for _, u := range b.p.Settings.Uniques.List() {
		if next := b.p.nextDeclaration(b.tx, u, b.level); next != nil {
			next.SinceMs = b.Entry.TimeMs
			claims.Declarations.Put(b.tx, next)
		}
	}
}

// nextDeclaration returns nil if the partition's declaration is to stay. Below entry.LevelPrograms it stays although
// the program has another edition, which keeps the index closed.
func (p *Partition) nextDeclaration(tx *store.Tx, u *settings.Unique, level uint32) *claims.Declaration {
	switch d := claims.Declarations.Get(tx, u.Name); {
	case u.IsActive() && level >= entry.LevelPrograms:
		return d.For(u.Name, p.editionOf(u))
	case u.IsActive() && (d == nil || d.GetRetired()):
		return &claims.Declaration{Index: u.Name, Version: u.Version}
	case !u.IsActive() && d != nil && !d.GetRetired():
		return &claims.Declaration{Index: u.Name, Retired: true, ValuesId: d.GetValuesId(), Lost: d.GetLost()}
	}
	return nil
}

func (p *Partition) editionOf(u *settings.Unique) claims.Edition {
	return p.Settings.EditionOf(u, p.Directory().Kind(claims.Kind).ID)
}

// isClosed reports whether no key may get another value in an index, because that could not be checked.
func (p *Partition) isClosed(d *claims.Declaration) bool {
	u := p.Settings.Uniques.Named(d.GetIndex())
	return d.IsClosed() || u.IsActive() && !d.Fits(p.editionOf(u))
}

// refuseClosed returns the error for what has to wait until an index is open again.
func (b *Batch) refuseClosed(d *claims.Declaration) error {
	if b.level < entry.LevelPrograms {
		return protocol.Failedf(partition.CodeUnavailable, "another version of the unique index %q needs feature level %d: upgrade or remove all older nodes",
			d.GetIndex(), entry.LevelPrograms).AsError()
	}
	return &partition.Error{Code: partition.CodeUnavailable, Reason: protocol.ReasonIndexFilling, Message: fmt.Sprintf(
		"the unique index %q of kind %q is being filled again and can't check values yet, the request had no effect: try again once all nodes have the same program",
		d.GetIndex(), b.p.Group.Kind)}
}

// claimValues adds to a turn the unique values that it claims and releases.
func (b *Batch) claimValues(key string, e *changes) error {
	if len(b.p.Settings.Uniques.List())+claims.Declarations.Len(b.tx) == 0 || bytes.Equal(e.before, e.after) {
		return nil
	}
	if !b.hasWork() {
		return b.keepsUniques(e)
	}
	for d := range claims.Declared(b.tx) {
		want, err := b.valueIn(d, e.after)
		if err != nil {
			return err
		}
		have := claims.Get(b.tx, key, d.GetIndex())
		if len(e.after) > 0 && b.p.isClosed(d) { // a deleted key has no value in any edition
			old, err := b.valueIn(d, e.before)
			if err != nil {
				old = have.GetValue()
			}
			if want != old {
				return b.refuseClosed(d)
			}
			continue
		}
		if want == have.GetValue() && (want != "" || have == nil) {
			continue
		}
		// A key that is older than the index may be a duplicate. That is for the fill to report, and keeps no turn from taking effect.
		if old, err := b.valueIn(d, e.before); (!d.GetFilled() || d.GetStage() == claims.Checking) && want != "" && err == nil && old == want {
			continue
		}
		if err := b.changeClaim(e, have, &claims.Claim{Key: key, Index: d.GetIndex(), Value: want}); err != nil {
			return err
		}
	}
	return nil
}

// keepsUniques refuses a turn that changes a unique value while older nodes are in the cluster.
func (b *Batch) keepsUniques(e *changes) error {
	for _, u := range b.p.Settings.Uniques.List() {
		if u.IsActive() {
			before, _ := b.valueOf(u, e.before) // an error counts as no value
			if after, err := b.valueOf(u, e.after); err != nil || after != before {
				return needsLevelWork("unique values").AsError()
			}
		}
	}
	return nil
}

// valueIn returns the value that a state has in an index.
func (b *Batch) valueIn(d *claims.Declaration, state []byte) (string, error) {
	u := b.p.Settings.Uniques.Named(d.GetIndex())
	switch {
	case d.GetRetired() || len(state) == 0:
		return "", nil
	case !u.IsActive():
		return "", protocol.Failedf(partition.CodeUnavailable, "kind %q has the unique index %q, but the leader's program doesn't, so the change had no effect: "+
			"deploy a program that has the index, or remove it with RemovedUnique", b.p.Group.Kind, d.GetIndex()).AsError()
	}
	return b.valueOf(u, state)
}

func (b *Batch) valueOf(u *settings.Unique, state []byte) (value string, _ error) {
	if len(state) == 0 {
		return "", nil
	}
	if err := b.callApp(func() (err error) { value, err = u.Of(state); return err }); err != nil {
		return "", &indexError{u.Name, err}
	}
	return value, nil
}

// changeClaim lets a turn replace a key's claim. have may be nil.
func (b *Batch) changeClaim(e *changes, have, want *claims.Claim) error {
	claims.Set(b.fork(e), want)
	if old := have.Owned(); old != "" && old != want.GetValue() && !b.valuesAreGone(want.GetIndex()) {
		if err := b.addClaimStep(e, want.GetIndex(), old, &claims.Change{From: []string{want.GetKey()}}); err != nil {
			return err
		}
	}
	if want.Owned() == "" {
		return nil
	}
	return b.addClaimStep(e, want.GetIndex(), want.GetValue(), &claims.Change{To: want.GetKey()})
}

// valuesAreGone reports whether an index is being removed and has nothing to release, because an operator has deleted the
// hidden kind.
func (b *Batch) valuesAreGone(index string) bool {
	return claims.Declarations.Get(b.tx, index).GetRetired() && b.p.Directory().Absent(claims.Kind, 0)
}

func (b *Batch) addClaimStep(e *changes, index, value string, c *claims.Change) error {
	kind := b.p.Group.Kind
	id := b.p.Directory().Kind(kind).ID
	if id == 0 {
		return protocol.Failedf(partition.CodeUnavailable, "the leader's node doesn't know kind %q yet, the change had no effect: try again", kind).AsError()
	}
	c.Address = claims.Address{Kind: kind, KindID: id, Index: index, Value: value}.String()
	e.claims = append(e.claims, c)
	return nil
}

// noteConflict stores why a key doesn't own the value that it has.
func (b *Batch) noteConflict(x *claims.Claim, why string) {
	if old := claims.Get(b.tx, x.GetKey(), x.GetIndex()); old.GetValue() != x.GetValue() || old.GetConflict() != why {
		claims.Set(b.tx, &claims.Claim{Key: x.GetKey(), Index: x.GetIndex(), Value: x.GetValue(), Conflict: why})
	}
}

// operateKey runs a protocol.ForKey.
func (b *Batch) operateKey(r *Request) (*anypb.Any, *partition.Failed) {
	if failed := b.refuseLocked(r.Key); failed != nil {
		return nil, failed
	}
	var m protocol.ForKey
	var e changes
	err := m.UnmarshalVT(r.Message.GetValue())
	switch records := m.GetImport().GetRecords(); {
	case err != nil:
	case m.GetDelete() != nil:
		e, err = b.deletion(r.Key)
	case len(records) == 1 && records[0].GetKey() == r.Key:
		var imported *changes
		answer := importEach(m.GetImport(), b.decoder(m.GetImport(), false), func(_ string, e changes) error {
			imported = &e
			return nil
		})
		if imported == nil {
			return consensus.Pack(answer), nil
		}
		e = *imported
		e.answer = consensus.Pack(answer)
	case m.GetCheck() != nil:
		e, err = b.checkClaim(r.Key, m.GetCheck())
	default:
		err = protocol.Invalid("the leader doesn't know this change of a key")
	}
	if err != nil {
		return nil, protocol.FailedFrom(r.Key, err)
	}
	e.byRuntime = true
	return b.finishTurn(r, &e)
}

// unchanged returns the changes of a turn that does nothing.
func (b *Batch) unchanged(key string) changes {
	state := keystates.Get(b.tx, key)
	return changes{before: state, after: state, byRuntime: true, onlyClaims: true}
}

// checkClaim returns the turn for a protocol.CheckClaim. It is a transaction even if it only looks, so it
// reports no difference that another transaction is about to remove.
func (b *Batch) checkClaim(key string, m *protocol.CheckClaim) (changes, error) {
	e, index := b.unchanged(key), m.GetIndex()
	e.checks = true
	d := claims.Declarations.Get(b.tx, index)
	if d == nil {
		return e, &partition.Error{Code: partition.CodeNotFound, Message: fmt.Sprintf("kind %q has no unique index %.100q", b.p.Group.Kind, index)}
	}
	if b.p.isClosed(d) {
		return e, b.refuseClosed(d)
	}
	value, err := b.valueIn(d, e.before)
	have := claims.Get(b.tx, key, index)
	switch {
	case err != nil || value == m.GetValue():
		return e, err
	case m.GetValue() != "":
		if m.GetRepair() && have.Owned() == m.GetValue() {
			claims.Table.Delete(b.fork(&e), have.Position())
		}
		return e, b.addClaimStep(&e, index, m.GetValue(), &claims.Change{From: []string{key}, DryRun: !m.GetRepair()})
	case !m.GetRepair():
		return e, b.addClaimStep(&e, index, value, &claims.Change{To: key, DryRun: true})
	}
	e.filled = &claims.Claim{Key: key, Index: index, Value: value}
	claims.Set(b.fork(&e), e.filled) // a value that it had before is released by the check of that value
	return e, b.addClaimStep(&e, index, value, &claims.Change{To: key})
}

// retireUnique removes an index that no program has any longer.
func (b *Batch) retireUnique(index string) error {
	if b.p.Settings.Uniques.Named(index).IsActive() {
		return protocol.Invalid("the leader's program has the unique index %q, and would add it again: replace it with RemovedUnique", index)
	}
	if next := b.p.nextDeclaration(b.tx, &settings.Unique{Name: index}, b.level); next != nil {
		next.SinceMs = b.Entry.TimeMs
		claims.Declarations.Put(b.tx, next)
	}
	return nil
}

package kindadmin

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Uniques returns the unique indexes in the order of their names.
func (k Kind) Uniques(ctx context.Context) ([]inspection.UniqueIndex, error) {
	lists, err := k.reach.Uniques(ctx)
	var names []string
	for _, list := range lists {
		for _, u := range list.GetUniques() {
			names = append(names, u.GetIndex())
		}
	}
	slices.Sort(names)
	all := []inspection.UniqueIndex{}
	for _, name := range slices.Compact(names) {
		s := kindclient.StateOf(name, lists)
		u := inspection.UniqueIndex{Name: name, Version: s.Version, State: inspection.IndexReady, Examined: s.Examined, Keys: s.Keys, Duplicates: s.Conflicts}
		switch {
		case s.Retired > 0:
			u.State = inspection.IndexRemoving
		case s.Known == 0:
			u.State = inspection.IndexMissing
		case s.Known < s.Partitions:
			u.State = inspection.IndexPartlyDeployed
		case s.Filled < s.Partitions:
			u.State = inspection.IndexFilling
		case s.Conflicts > 0:
			u.State = inspection.IndexFailed
		}
		all = append(all, u)
	}
	return all, err
}

// checkUnique fails with partition.ErrNotFound unless the kind has a unique index of that name.
func (k Kind) checkUnique(ctx context.Context, index string) error {
	all, err := k.Uniques(ctx)
	if err != nil || slices.ContainsFunc(all, func(u inspection.UniqueIndex) bool { return u.Name == index }) {
		return err
	}
	return k.noSuchUnique(index, all)
}

func (k Kind) noSuchUnique(index string, all []inspection.UniqueIndex) error {
	var names []string
	for _, u := range all {
		names = append(names, u.Name)
	}
	return failf(partition.CodeNotFound, "kind %s has no unique index %.100q; its unique indexes: %s", k.reach.Name, index, cmp.Or(strings.Join(names, ", "), "none"))
}

// Owner returns the key that owns a value in a unique index.
func (k Kind) Owner(ctx context.Context, index, value string) (*Owner, error) {
	if value == "" || len(value) > unique.MaxValue || !utf8.ValidString(value) {
		return nil, invalid("the value has %d bytes or is not UTF-8: want 1 to %d bytes of UTF-8", len(value), unique.MaxValue)
	}
	if err := k.checkUnique(ctx, index); err != nil {
		return nil, err
	}
	key, err := k.reach.Owner(ctx, index, value, unique.Edition{})
	return &Owner{Key: key}, err
}

// Duplicates returns the next page of keys that couldn't claim their value in a unique index, in order.
func (k Kind) Duplicates(ctx context.Context, index, after string, limit uint32) (*inspection.Duplicates, error) {
	if err := cmp.Or(checkText("after", after), k.checkUnique(ctx, index)); err != nil {
		return nil, err
	}
	limit = pageLimit(limit)
	lists, err := readAll[*protocol.ConflictList](ctx, &k, func(int) proto.Message { return &protocol.ListConflicts{Index: index, After: after, Limit: limit} })
	if err != nil {
		return nil, err
	}
	views, more := merge(lists, (*protocol.ConflictList).GetConflicts, limit)
	out := &inspection.Duplicates{Duplicates: make([]inspection.UniqueFault, len(views)), More: more}
	fanout.Wait(len(views), atOnce, func(i int) error {
		d := &out.Duplicates[i]
		*d = inspection.UniqueFault{Key: views[i].GetKey(), Value: views[i].GetValue(), Problem: views[i].GetText()}
		if d.Value != "" {
			d.Owner, _ = k.reach.Owner(ctx, index, d.Value, unique.Edition{}) // the list is useful even without the owner
		}
		return nil
	})
	return out, nil
}

// RetireUnique removes a unique index that the programs no longer have, as after a rollback.
func (k Kind) RetireUnique(ctx context.Context, index string) error {
	all, err := k.Uniques(ctx)
	if err != nil {
		return err
	}
	// Check first. Otherwise some partitions would refuse after others have begun the removal.
	switch i := slices.IndexFunc(all, func(u inspection.UniqueIndex) bool { return u.Name == index }); {
	case i < 0:
		return k.noSuchUnique(index, all)
	case all[i].State != inspection.IndexMissing && all[i].State != inspection.IndexRemoving:
		return failf(partition.CodeRefused, "the program of a leader has the unique index %q, and would add it again: deploy one without it, or with RemovedUnique", index)
	}
	if err := k.checkReleases(ctx); err != nil {
		return err
	}
	_, err = kindclient.Retry(ctx, &k.reach, func() ([]proto.Message, error) {
		answers, faults := askEach(k.reach.All(), func(at uint32) (proto.Message, error) {
			return kindclient.Change[proto.Message](ctx, k.reach, at, &protocol.RetireUnique{Index: index})
		})
		return answers, cmp.Or(faults...)
	})
	return err
}

// releasePatience is how long checkReleases waits for unique.Kind, the internal kind that stores unique values.
const releasePatience = 3 * time.Second

// checkReleases fails if unique.Kind, which stores who owns each unique value, exists but doesn't answer. Removing an
// index would then leave each key locked in the transaction that releases its value.
func (k Kind) checkReleases(ctx context.Context) error {
	values, err := k.reach.Other(ctx, unique.Kind)
	if err == nil {
		values.Patience = releasePatience
		_, err = values.Uniques(ctx)
	} else if errors.Is(err, partition.ErrNotFound) {
		return nil
	}
	if err != nil {
		return failf(partition.CodeUnavailable, "the values can't be released, because kind %s doesn't answer. See why with "+
			`"rivven-node kinds describe %[1]s", and upgrade its nodes if they are older`, unique.Kind)
	}
	return nil
}

// checkedAtOnce is how many values or keys one call of CheckUnique checks.
const checkedAtOnce = 512

// The cursor of CheckUnique is one of these letters for its stage, followed by the last checked key in base64.
const (
	checksValues = "v"
	checksKeys   = "k"
)

// CheckUnique takes the next step of comparing a unique index with the keys' states. The first cursor is "". It first
// asks the owner of each value whether its state has that value, and then each key whether it owns its value. With
// repair it corrects what differs.
func (k Kind) CheckUnique(ctx context.Context, index string, repair bool, cursor string) (*inspection.UniqueCheck, error) {
	cursor = cmp.Or(cursor, checksValues)
	stage := cursor[:1]
	after, err := base64.RawURLEncoding.DecodeString(cursor[1:])
	if err != nil || stage != checksValues && stage != checksKeys || checkText("cursor", string(after)) != nil {
		return nil, invalid("the cursor is not that of a check of the unique index %.100q", index)
	}
	if err := k.checkUnique(ctx, index); err != nil {
		return nil, err
	}
	scanned, prefix := k.reach, ""
	if stage == checksValues {
		prefix = unique.Address{Kind: k.reach.Name, KindID: k.reach.ID, Index: index}.String()
		if scanned, err = k.reach.Other(ctx, unique.Kind); err != nil {
			return nil, err
		}
	}
	var page []*protocol.KeyState
	out := &inspection.UniqueCheck{Differences: []inspection.UniqueFault{}}
	if stage == checksValues {
		out.Next = checksKeys
	}
	for next, err := range scanned.Scan(ctx, prefix, string(after)) {
		if err != nil {
			return nil, err
		}
		if page = append(page, next); len(page) == checkedAtOnce {
			out.Next = stage + base64.RawURLEncoding.EncodeToString([]byte(next.GetKey()))
			break
		}
	}
	found := make([]inspection.UniqueFault, len(page))
	err = cmp.Or(fanout.Wait(len(page), atOnce, func(i int) (err error) {
		found[i].Key = page[i].GetKey()
		if stage == checksValues {
			found[i] = inspection.UniqueFault{Key: unique.OwnerIn(page[i].GetState()), Value: strings.TrimPrefix(page[i].GetKey(), prefix)}
		}
		return k.checkClaim(ctx, &protocol.CheckClaim{Index: index, Value: found[i].Value, Repair: repair}, &found[i])
	})...)
	out.Checked = len(page)
	out.Differences = append(out.Differences, slices.DeleteFunc(found, func(d inspection.UniqueFault) bool { return d.Problem == "" })...)
	return out, err
}

// checkClaim compares a key's state with the owner of its unique value, and sets d.Problem if they disagree.
func (k Kind) checkClaim(ctx context.Context, m *protocol.CheckClaim, d *inspection.UniqueFault) error {
	answer, err := kindclient.AskKey[proto.Message](ctx, k.reach, d.Key, &protocol.ForKey{Change: &protocol.ForKey_Check{Check: m}})
	switch owner, differs := answer.(*unique.Owner); {
	case protocol.RefusalReason(err) == unique.Reason(m.GetIndex()):
		d.Problem = "another key has the same value"
	case errors.Is(err, partition.ErrInvalid) || errors.Is(err, partition.ErrPanicked):
		d.Problem = err.Error()
	case err != nil || !differs:
		return err
	case m.GetValue() != "" && owner.GetKey() == d.Key:
		d.Problem, d.Corrected = "the key owns a value that its state doesn't have", m.GetRepair()
	case m.GetValue() == "" && owner.GetKey() == "":
		d.Problem, d.Corrected = "nobody owns the value of the key", m.GetRepair()
	case m.GetValue() == "" && owner.GetKey() != d.Key:
		d.Owner, d.Problem = owner.GetKey(), "another key has the same value"
	}
	return nil
}

package ringactor

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// A state above version 1 is stored as {"$version":2,"$state":…}. No field can have those names.
const (
	versionPrefix = `{"$version":`
	statePrefix   = `,"$state":`
)

// Removed says that fields of a kind's state or items no longer exist, so their stored values are
// discarded when the value next changes. Without it they are kept, because a newer program may have
// written them. A path has the stored names with dots between them, such as "Items.Color" for a field of
// each element of a list.
func Removed(paths ...string) KindOption {
	return func(k *Kind) { k.settings.Removed = append(slices.Clip(k.settings.Removed), paths...) }
}

// Migrate gives a kind a way to read the states of an earlier version, after a change that adding fields
// can't express, such as a new name or type for one. A kind begins at version 1, and writes the version
// after the highest that it can migrate. Keep the old type in your program, and one function for each
// version that keys may still have:
//
//	func init() { ringactor.Migrate(carts, 1, func(old CartV1) Cart { return Cart{Lines: old.Items} }) }
//
// A state is converted whenever it is read, and stored in the new version when it next changes. From then
// on, a leader with the old program refuses the key with [ErrUnavailable], so there is no rolling back.
func Migrate[Old, S any](k *Typed[S], version int, convert func(Old) S) {
	old := plain.For[Old]()
	if version < 1 || k.upgrades[version] != nil {
		k.fail("it migrates from version %d: want each version once, from 1", version)
	}
	k.version, k.faults = max(k.version, version+1), append(k.faults, old.Check())
	k.upgrades[version] = func(stored []byte) (state S, _ error) {
		value, err := old.Decode(stored)
		if err == nil {
			state = convert(value)
		}
		return state, err
	}
}

// versionOf takes a stored state apart.
func versionOf(stored []byte) (version int, state []byte) {
	rest, versioned := bytes.CutPrefix(stored, []byte(versionPrefix))
	if !versioned {
		return 1, stored
	}
	digits, state, _ := bytes.Cut(rest, []byte(statePrefix))
	version, _ = strconv.Atoi(string(digits))
	return version, bytes.TrimSuffix(state, []byte("}"))
}

func (k *Typed[S]) openState(stored []byte) (state *plain.Edit[S], err error) {
	version, text := versionOf(stored)
	if len(stored) > 0 && version != k.version {
		if k.upgrades[version] == nil {
			return nil, protocol.Failedf(partition.CodeUnavailable,
				"the state has version %d, and this program has version %d and no migration from that: deploy one that has", version, k.version).AsError()
		}
		var value S
		if value, err = k.upgrades[version](text); err == nil {
			text, err = k.state.Encode(&value)
		}
	}
	if err == nil {
		state, err = k.state.Open(text)
	}
	if err != nil {
		return nil, protocol.Invalid("the state can't be read as %v: %v", reflect.TypeFor[S](), err)
	}
	return state, nil
}

// readState is openState for a state that won't be changed, and quicker.
func (k *Typed[S]) readState(stored []byte) (*S, error) {
	if version, text := versionOf(stored); version == k.version {
		if value, err := k.state.Decode(text); err == nil {
			return &value, nil
		}
	}
	state, err := k.openState(stored)
	if err != nil {
		return nil, err
	}
	return &state.Value, nil
}

// encodeState returns before if the turn has changed nothing, which makes it a read.
func (k *Typed[S]) encodeState(state *plain.Edit[S], before []byte) ([]byte, error) {
	text, changed, err := state.Encode(k.settings.Removed)
	switch {
	case err != nil:
		return nil, protocol.Invalid("the state can't be stored: %v", err)
	case !changed:
		return before, nil
	case k.version > 1:
		return fmt.Appendf(nil, "%s%d%s%s}", versionPrefix, k.version, statePrefix, text), nil
	}
	return text, nil
}

package replica_test

import (
	"errors"
	"os"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func setCart(m *fixture.Machine, state string) *fixture.Machine {
	last := m.State().Last
	m.Commit(&entry.Entry{Id: last + 1, Base: last, Keys: []*keystates.Key{{Key: "cart", State: []byte(state)}}})
	return m
}

// goldenPatch returns the second entry of a partition, which turns the cart "abc" into "<bc>".
func goldenPatch(t *testing.T) *entry.Entry {
	golden, err := os.ReadFile("testdata/patches.entry")
	e := &entry.Entry{}
	fixture.Must(t, errors.Join(err, e.UnmarshalVT(golden)))
	return e
}

func TestPatchesKeepTheirFormat(t *testing.T) {
	patched, e := setCart(fixture.OnDisk(t, fixture.MemoryDir(t)), "abc"), goldenPatch(t)
	defer patched.Store.Close()
	patched.Write(patched.Prepare())
	patched.Commit(e)
	if whole := setCart(setCart(fixture.InMemory(t), "abc"), "<bc>"); patched.Digest() != whole.Digest() {
		t.Errorf("the cart is %q", keystates.Get(patched.State().Tx(), "cart"))
	}
	if len(e.Patches) != 0 || len(e.Keys) != 1 || string(e.Keys[0].State) != "<bc>" {
		t.Errorf("subscribers see %v", e)
	}
}

func TestAPatchNeverAppliesToAnotherState(t *testing.T) {
	for _, state := range []string{"abd", "xbc", "abcd", ""} {
		m := setCart(fixture.InMemory(t), state)
		before := m.Digest()
		_, err := m.Apply(consensus.Entry{Command: goldenPatch(t)})
		if !errors.Is(err, consensus.ErrHalt) || !errors.Is(err, stored.ErrDiverged) || m.Digest() != before {
			t.Errorf("%q has become %q: %v", state, keystates.Get(m.State().Tx(), "cart"), err)
		}
		if _, err := setCart(m, state).Apply(consensus.Entry{Command: goldenPatch(t)}); err == nil || errors.Is(err, consensus.ErrHalt) {
			t.Errorf("a stale entry is no sign of damage, but fails with %v", err)
		}
	}
}

func TestMalformedPatchesAreRefused(t *testing.T) {
	giving := func(size uint32) []*keystates.Patch {
		return []*keystates.Patch{{Key: "cart", Pieces: []*keystates.Patch_Piece{{Length: size}}}}
	}
	for _, e := range []*entry.Entry{{Patches: giving(0)}, {Patches: giving(protocol.MaxState + 1)}, {Parts: []*entry.Entry{{Patches: giving(1)}}}} {
		if e.Id = 1; replica.Check(e) == nil {
			t.Errorf("%v is accepted", e)
		}
	}
}

func TestPatchesBringTheNextCheckpointNearer(t *testing.T) {
	state := string(make([]byte, protocol.MaxState))
	m := setCart(fixture.InMemory(t), state)
	for id := range uint64(10) {
		m.Commit(&entry.Entry{Id: id + 2, Base: id + 1, Patches: []*keystates.Patch{
			{Key: "cart", OldHash: xxhash.Sum64String(state), Pieces: []*keystates.Patch_Piece{{Length: protocol.MaxState}}},
		}})
	}
	_, before := m.Unwritten()
	m.Freeze()
	if _, after := m.Unwritten(); before != 1+10*32 || after != 0 {
		t.Errorf("ten patches of 1 MiB count as %d changes, and as %d after a checkpoint", before, after)
	}
}

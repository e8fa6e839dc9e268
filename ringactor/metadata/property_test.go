package metadata

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// Every command must be accepted now and then, or the test shows nothing. A rare one may be missing in one round.
func TestRandomCommandsKeepInvariants(t *testing.T) {
	applied := map[string]int{}
	for round := range 5 {
		checkRandomCommands(t, round, applied)
		if len(neverAccepted(applied)) == 0 {
			return
		}
	}
	t.Errorf("never accepted: %v", neverAccepted(applied))
}

func neverAccepted(applied map[string]int) (never []string) {
	for _, command := range []proto.Message{&RegisterNode{}, &UpdateNode{}, &DeregisterNode{}, &CreateTopic{}, &DeleteTopic{}, &UpdateTopicConfig{},
		&AddPartitions{}, &UpdatePartitionLeader{}, &UpdatePartitionISR{}, &ReassignPartition{}, &CreateKind{}, &DeleteKind{}, &MoveKindPartition{}, &SettleKindPartition{},
		&UpdateKind{}, &RepairKindPartition{}, &SetConfig{}, &Batch{}, &Noop{}} {
		if name := string(command.ProtoReflect().Descriptor().Name()); applied[name] == 0 {
			never = append(never, name)
		}
	}
	return never
}

func checkRandomCommands(t *testing.T, round int, applied map[string]int) {
	rapid.Check(t, func(rt *rapid.T) {
		rapid.SliceOfN(rapid.Uint64(), 1000*round, 1000*round).Draw(rt, "skipped") // with a fixed seed, all rounds would be the same
		w := newWorld(t, 4)
		a, b := orders(), orders()
		a.Name, b.Name, b.UncleanElection, b.MinIsr = "a", "b", true, 1
		w.must(a)
		w.must(b)
		w.must(carts())
		w.must(&SettleKindPartition{Kind: "cart", Id: w.index, Version: 1})
		follower := &Machine{state: w.state}
		for range rapid.IntRange(1, 40).Draw(rt, "steps") {
			command := drawCommand(rt, w.state)
			if rapid.IntRange(0, 4).Draw(rt, "batch") == 0 {
				second := drawCommand(rt, w.state)
				command = &Batch{Commands: []*anyMessage{consensus.Pack(command), consensus.Pack(second)}}
			}
			before := w.state
			result, err := w.apply(command)
			if err == nil {
				applied[string(command.ProtoReflect().Descriptor().Name())]++
			} else if !w.state.Equal(before) {
				rt.Fatalf("%T failed with %v and changed the state", command, err)
			}
			if err := check(w.state); err != nil {
				rt.Fatalf("after %T %v: %v", command, command, err)
			}
			if err == nil {
				checkSteps(rt, before, w, command)
			}
			// A replica that decodes the same command from its log gets the same result, error and state.
			decoded := proto.Clone(command)
			again, errAgain := follower.Apply(consensus.Entry{Index: w.index, Command: decoded})
			if (err == nil) != (errAgain == nil) || err != nil && err.Error() != errAgain.Error() {
				rt.Fatalf("%T: %v here, %v on another replica", command, err, errAgain)
			}
			if err == nil && !proto.Equal(result, again) {
				rt.Fatalf("%T: %v here, %v on another replica", command, result, again)
			}
			if !follower.State().Equal(w.state) {
				rt.Fatalf("%T: replicas differ", command)
			}
			if rapid.IntRange(0, 9).Draw(rt, "restart") == 0 {
				follower = restarted(rt, follower)
			}
		}
		export, err := w.state.Query(&GetExport{})
		if err != nil {
			rt.Fatal(err)
		}
		rebuilt, err := StateFrom(export.(*Export))
		if err != nil {
			rt.Fatal(err)
		}
		if !rebuilt.Equal(w.state) {
			rt.Fatal("the state rebuilt from its export differs")
		}
	})
}

// checkSteps checks the invariants between two states for each command of a batch.
func checkSteps(rt *rapid.T, before State, w *world, command proto.Message) {
	parts := []proto.Message{command}
	if b, ok := command.(*Batch); ok {
		parts = parts[:0]
		for _, packed := range b.Commands {
			part, err := consensus.Unpack(packed)
			if err != nil {
				rt.Fatal(err)
			}
			parts = append(parts, part)
		}
	}
	state := before
	for _, part := range parts {
		next, _, err := state.Apply(w.index, part)
		if err != nil {
			rt.Fatalf("%T %v passes in a batch and fails alone: %v", part, part, err)
		}
		if err := checkStep(state, next); err != nil {
			rt.Fatalf("after %T %v: %v", part, part, err)
		}
		state = next
	}
	if !state.Equal(w.state) {
		rt.Fatalf("%v leads to another state than its parts one by one", command)
	}
}

// restarted returns a machine that was restored from a snapshot of the given one.
func restarted(t *rapid.T, m *Machine) *Machine {
	snapshot, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var first, second bytes.Buffer
	if _, err := snapshot.WriteTo(&first); err != nil {
		t.Fatal(err)
	}
	fresh := New().(*Machine)
	if err := fresh.Restore(bytes.NewReader(first.Bytes())); err != nil {
		t.Fatal(err)
	}
	if _, err := fresh.State().WriteTo(&second); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(first.Bytes(), second.Bytes()) {
		t.Fatal("a restored state writes another snapshot")
	}
	return fresh
}

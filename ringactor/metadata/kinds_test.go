package metadata

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

func TestCreateKind(t *testing.T) {
	w := newWorld(t, 3)
	created := w.must(carts()).(*KindChanged).Kind
	if created.Kind.Id != w.index || created.Kind.Partitions != 2 || len(created.Partitions) != 2 || created.Partitions[1].Version != 1 || created.Partitions[1].SettledVersion != 0 {
		t.Errorf("created %v", created)
	}
	w.refused(ReasonAlreadyExists, carts())
	spoil := func(reason string, f func(*CreateKind)) {
		t.Helper()
		c := carts()
		c.Name = "other"
		f(c)
		w.refused(reason, c)
	}
	for _, name := range []string{"", "a.b", "a/b", "ä", "a b", strings.Repeat("x", MaxKindName+1)} {
		spoil(ReasonInvalid, func(c *CreateKind) { c.Name = name })
	}
	spoil(ReasonInvalid, func(c *CreateKind) { c.Type = KindUnspecified })
	spoil(ReasonInvalid, func(c *CreateKind) { c.Type = 99 })
	spoil(ReasonInvalid, func(c *CreateKind) { c.Partitions = nil })
	spoil(ReasonInvalid, func(c *CreateKind) { c.Partitions[1] = nil })
	spoil(ReasonInvalid, func(c *CreateKind) { c.Partitions = slices.Repeat(c.Partitions, MaxKindPartitions) })
	spoil(ReasonInvalid, func(c *CreateKind) { c.ReplicationFactor = 0 })
	spoil(ReasonInvalid, func(c *CreateKind) { c.ReplicationFactor = 2 })
	spoil(ReasonInvalid, func(c *CreateKind) { c.ReplicationFactor = MaxReplicationFactor + 1 })
	spoil(ReasonInvalid, func(c *CreateKind) { c.Partitions[0].Replicas = on(2, 1) })
	spoil(ReasonInvalid, func(c *CreateKind) { c.Partitions[0].Replicas = on(1, 1) })
	spoil(ReasonInvalid, func(c *CreateKind) { c.Partitions[0].Replicas[0].Replica = 0 })
	spoil(ReasonNodeUnavailable, func(c *CreateKind) { c.Partitions[0].Replicas = on(1, 9) })
	spoil(ReasonStaleGeneration, func(c *CreateKind) { c.Partitions[0].Replicas[0].Replica = 7 })
	w.refused(ReasonNodeInUse, &DeregisterNode{NodeId: 3, Generation: 1})

	w.refused(ReasonNotFound, &DeleteKind{Name: "cart", Id: created.Kind.Id + 1})
	w.must(&DeleteKind{Name: "cart", Id: created.Kind.Id})
	if w.state.KindCount() != 0 || w.state.KindPartitionCount() != 0 {
		t.Error("a deleted kind has partitions")
	}
	if again := w.must(carts()).(*KindChanged).Kind; again.Kind.Id <= created.Kind.Id {
		t.Errorf("id %d after %d", again.Kind.Id, created.Kind.Id)
	}
	w.must(&DeleteKind{Name: "cart", Id: w.index})
	w.must(&DeregisterNode{NodeId: 3, Generation: 1})
}

// Two sets of replicas that may both create a group would be two groups of the same name.
func TestReplicasMoveOnceTheGroupExists(t *testing.T) {
	w := newWorld(t, 4)
	id := w.must(carts()).(*KindChanged).Kind.Kind.Id
	move := func(version uint64, nodes ...uint64) *MoveKindPartition {
		return &MoveKindPartition{Kind: "cart", Id: id, Version: version, Replicas: on(nodes...), Reason: "node 3 left"}
	}
	settle := func(version uint64) *SettleKindPartition {
		return &SettleKindPartition{Kind: "cart", Id: id, Version: version}
	}
	w.refused(ReasonNotCreated, move(1, 1, 2, 4))
	w.refused(ReasonStaleVersion, settle(2))
	w.must(settle(1))
	w.must(settle(1))
	w.refused(ReasonStaleVersion, move(2, 1, 2, 4))
	w.refused(ReasonInvalid, move(1))
	w.refused(ReasonInvalid, move(1, 1, 2, 3, 4))
	w.must(move(1, 1, 2, 4))
	w.refused(ReasonStaleVersion, settle(1))
	w.must(move(2, 1, 2)) // before version 2 is settled
	w.must(settle(3))
	want := &KindPartition{Kind: "cart", Version: 3, SettledVersion: 3, Replicas: on(1, 2), Reason: "node 3 left"}
	if p := w.state.KindPartition("cart", 0); !proto.Equal(p, want) {
		t.Errorf("partition %v, want %v", p, want)
	}
	unknown := move(3, 1)
	unknown.Partition = 7
	w.refused(ReasonNotFound, unknown)
	unknown = move(3, 1)
	unknown.Id++
	w.refused(ReasonNotFound, unknown)
}

func TestReplicaBelongsToItsDataDirectory(t *testing.T) {
	w := newWorld(t, 3)
	id := w.must(carts()).(*KindChanged).Kind.Kind.Id
	w.must(&SettleKindPartition{Kind: "cart", Id: id, Version: 1})
	wiped := node(3)
	wiped.Generation, wiped.Replica = 2, 3001
	w.must(&RegisterNode{Node: wiped})
	move := &MoveKindPartition{Kind: "cart", Id: id, Version: 1, Replicas: on(1, 3)} // keeps the lost replica for now
	w.must(move)
	move.Version, move.Replicas[1].Replica = 2, 3001
	w.must(move)
	move.Version, move.Replicas[1].Replica = 3, 3000
	w.refused(ReasonStaleGeneration, move)
}

func TestAcceptedTypesAreACompareAndSet(t *testing.T) {
	w := newWorld(t, 3)
	id := w.must(carts()).(*KindChanged).Kind.Kind.Id
	first := &AcceptTypes{Name: "cart", Id: id, Types: []byte("first")}
	w.must(first)
	revision := w.index
	w.refused(ReasonStaleVersion, first)
	w.refused(ReasonNotFound, &AcceptTypes{Name: "cart", Id: id + 1, Revision: revision})
	w.refused(ReasonLimit, &AcceptTypes{Name: "cart", Id: id, Revision: revision, Types: make([]byte, maxAcceptedTypes+1)})
	w.must(&AcceptTypes{Name: "cart", Id: id, Revision: revision, Types: make([]byte, maxAcceptedTypes)})

	var snapshot bytes.Buffer
	if _, err := w.state.WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	restored, err := ReadState(&snapshot)
	if k := restored.Kind("cart"); err != nil || len(k.GetAcceptedTypes()) != maxAcceptedTypes || k.TypesRevision != w.index {
		t.Errorf("after a snapshot there are %d bytes of revision %d: %v", len(k.GetAcceptedTypes()), k.GetTypesRevision(), err)
	}
}

func TestKindIDsAreNeverReused(t *testing.T) {
	w := newWorld(t, 3)
	next := w.index + 1
	create, del := consensus.Pack(carts()), consensus.Pack(&DeleteKind{Name: "cart", Id: next})
	w.refused(ReasonInvalid, &Batch{Commands: []*anyMessage{create, del, create}})
}

func TestManyKinds(t *testing.T) {
	w, n := newWorld(t, 1), node(1)
	create := func(name string, many bool) *CreateKind {
		return &CreateKind{Name: name, Type: KindMachine, ReplicationFactor: 1, Partitions: []*KindReplicas{{Replicas: on(1)}}, ManyKinds: many}
	}
	w.must(create("rivven-first", false))
	for i := range MaxKinds {
		n.Kinds = append(n.Kinds, fmt.Sprintf("%04d", i))
		if i == MaxKinds-1 {
			w.refused(ReasonLimit, create(n.Kinds[i], false))
		}
		w.must(create(n.Kinds[i], i == MaxKinds-1))
	}
	w.refused(ReasonLimit, create("another", true))
	w.must(create("rivven-second", true))

	w.refused(ReasonInvalid, &RegisterNode{Node: n})
	w.must(Registration(n))
	w.must(&UpdateNode{NodeId: 1, Generation: 1, Drain: proto.Bool(true)})
	if restored, err := ReadState(bytes.NewReader(written(t, w.state))); err != nil || restored.Digest() != w.state.Digest() {
		t.Errorf("the restored state differs: %v", err)
	}
}

func TestNodeKinds(t *testing.T) {
	w := newWorld(t, 1)
	n := node(1)
	n.Kinds = []string{"cart", "lock"}
	w.must(&RegisterNode{Node: n})
	for _, kinds := range [][]string{{"b", "a"}, {"a", "a"}, {"a.b"}, slices.Repeat([]string{"a"}, MaxNodeKinds+1)} {
		w.refused(ReasonInvalid, &UpdateNode{NodeId: 1, Generation: 1, Kinds: &KindNames{Names: kinds}})
	}
	w.must(&UpdateNode{NodeId: 1, Generation: 1, Drain: proto.Bool(true)})
	if got := w.state.Node(1).Kinds; !slices.Equal(got, n.Kinds) {
		t.Errorf("node 1 runs %v", got)
	}
	w.must(&UpdateNode{NodeId: 1, Generation: 1, Kinds: &KindNames{}})
	if got := w.state.Node(1).Kinds; len(got) != 0 {
		t.Errorf("node 1 runs %v", got)
	}
}

func TestLimitOfKindPartitions(t *testing.T) {
	await.Medium(t)
	w := newWorld(t, 1)
	big := &CreateKind{Type: KindMachine, ReplicationFactor: 1}
	for range MaxKindPartitions {
		big.Partitions = append(big.Partitions, &KindReplicas{Replicas: on(1)})
	}
	for i := range MaxKindPartitionsTotal / MaxKindPartitions {
		big.Name = "k" + strings.Repeat("x", i/32) + string(rune('a'+i%32%26)) + string(rune('a'+i%32/26))
		w.must(big)
	}
	big.Name = "last"
	w.refused(ReasonLimit, big)
}

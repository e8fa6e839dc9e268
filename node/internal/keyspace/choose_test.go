package keyspace

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

var cart = &metadata.Kind{Name: "cart", Id: 2, Partitions: 1}

// copyOf returns a source in the partition's first group, whose id is 2 more than its number.
func copyOf(name string, index uint32, span *Span) *Source[string] {
	return &Source[string]{Span: span, Kind: cart, Group: partition.Group{Kind: "cart", KindID: 2 + uint64(index), Partition: index}, Place: name}
}

func foreign(s *Source[string]) *Source[string] {
	s.Foreign = true
	return s
}

func TestChoose(t *testing.T) {
	unsplit, left, right := copyOf("unsplit", 0, nil), copyOf("left", 0, &Span{Modulus: 2}), copyOf("right", 1, &Span{Modulus: 2})
	half, filled := copyOf("half", 1, &Span{FilledBy: 2, Attempt: 1}), copyOf("filled", 1, &Span{FilledBy: 2, Attempt: 1, Modulus: 2})
	for name, c := range map[string]struct {
		keys    Range
		sources []*Source[string]
		want    string
	}{
		"a half-filled child":              {Range{1, 2}, []*Source[string]{half, left}, "1/2 none"},
		"a child that got nothing":         {Range{1, 2}, []*Source[string]{copyOf("blank", 1, &Span{Blank: true}), unsplit}, "1/2 unsplit"},
		"a first partition without writes": {Range{0, 1}, []*Source[string]{copyOf("blank", 0, &Span{Blank: true})}, "0/1 blank"},
		"a child is newer than its parent": {Range{1, 2}, []*Source[string]{unsplit, right}, "1/2 right"},
		"several splits later":             {Range{7, 8}, []*Source[string]{unsplit, right, left}, "7/8 right"},
		"a filled child":                   {Range{1, 2}, []*Source[string]{copyOf("copying", 0, &Span{Attempt: 1}), filled}, "1/2 filled"},
		"a sealed parent":                  {Range{1, 2}, []*Source[string]{filled, copyOf("sealed", 0, &Span{Attempt: 1, Sealed: true})}, "1/2 sealed"},
		"a parent that went on":            {Range{1, 2}, []*Source[string]{filled, copyOf("on", 0, &Span{Attempt: 1, TimeMs: 1})}, "1/2 on"},
		"a later attempt":                  {Range{1, 2}, []*Source[string]{filled, copyOf("again", 0, &Span{Attempt: 2})}, "1/2 again"},
		"a split that may not have ended":  {Range{0, 1}, []*Source[string]{unsplit, filled}, "0/1 unsplit"},
		"only the child is left":           {Range{0, 1}, []*Source[string]{filled}, "0/2 none, 1/2 filled"},
		"the child is ahead":               {Range{0, 1}, []*Source[string]{unsplit, right}, "0/2 unsplit, 1/2 right"},
		"the parent is ahead":              {Range{0, 1}, []*Source[string]{left, half}, "0/2 left, 1/2 none"},
		"two splits ahead": {
			Range{0, 1}, []*Source[string]{copyOf("a", 0, &Span{Modulus: 4}), right, copyOf("b", 2, &Span{Modulus: 4})}, "0/4 a, 2/4 b, 1/2 right",
		},
		"another cluster is ahead":  {Range{0, 1}, []*Source[string]{foreign(copyOf("theirs", 1, &Span{Modulus: 2})), unsplit}, "0/1 unsplit"},
		"no split has that modulus": {Range{0, 1}, []*Source[string]{copyOf("odd", 0, &Span{Modulus: 3}), copyOf("huge", 0, &Span{Modulus: 1 << 31})}, "0/1 none"},
	} {
		var got []string
		for _, pick := range Choose(c.keys, c.sources) {
			from := "none"
			if pick.From != nil {
				from = pick.From.Place
			}
			got = append(got, fmt.Sprintf("%d/%d %s", pick.Partition, pick.Modulus, from))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// The first split is under way already. Afterwards no partition may have a group that exists, or
// that its replicas would create.
func TestNextSplitsLeaveLostPartitions(t *testing.T) {
	var state metadata.State
	index, on := uint64(0), &metadata.KindReplica{NodeId: 1, Replica: 1}
	apply := func(commands ...proto.Message) {
		for _, command := range commands {
			var err error
			index++
			if state, _, err = state.Apply(index, command); err != nil {
				t.Fatal(err)
			}
		}
	}
	apply(&metadata.RegisterNode{Node: &metadata.Node{NodeId: 1, Replica: 1, Generation: 1, Address: "n:1", FeatureLevel: 3}},
		&metadata.CreateKind{Name: "cart", Type: metadata.KindDurable, ReplicationFactor: 1, Partitions: []*metadata.KindReplicas{{Replicas: []*metadata.KindReplica{on}}}},
		&metadata.SettleKindPartition{Kind: "cart", Id: 2, Version: 1},
		&metadata.BeginSplit{Kind: "cart", Id: 2, Child: 1})
	before := index
	wanted := []Wanted{{"cart", Range{0, 2}}, {"cart", Range{1, 4}}, {"cart", Range{3, 8}}, {"cart", Range{7, 8}}}
	for batch := NextSplits(state, wanted, index+1, on); batch != nil; batch = NextSplits(state, wanted, index+1, on) {
		if level, _ := metadata.CommandLevel(batch); level > featurelevel.Floor {
			t.Fatalf("the batch needs feature level %d", level)
		}
		apply(&metadata.Noop{}, batch)
	}
	for _, w := range wanted {
		p := state.KindPartition("cart", w.Partition)
		if Of(cart, p) != w.Range || p.GetFilling() || p.GetSettledVersion() == 0 || p.GetGroupId() <= before {
			t.Errorf("want %v, got %v", w.Range, p)
		}
	}
}

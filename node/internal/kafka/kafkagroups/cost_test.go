package kafkagroups_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// A formedGroup has one partition for each member, and the product's own handler.
type formedGroup struct {
	*ringactor.Harness
	t    testing.TB
	kind ringactor.Kind
	// last is the member that a search would find last, and partition is what it holds.
	last      *groupspb.Caller
	partition int32
}

func newFormedGroup(t testing.TB) *formedGroup {
	kind := kafkagroups.Kinds()[0]
	return &formedGroup{Harness: ringactor.NewHarness(t, kind), t: t, kind: kind}
}

// send returns nil if the answer is deferred.
func (g *formedGroup) send(message proto.Message) *groupspb.Answer {
	a, err := ringactor.Request[*groupspb.Answer](g.t.Context(), g.Harness, g.kind, "billing", message)
	if err != nil && !errors.Is(err, ringactor.ErrUnknownOutcome) || a.GetCode() != 0 {
		g.t.Fatalf("%T: code %d: %v", message, a.GetCode(), err)
	}
	return a
}

func memberName(i int) string { return fmt.Sprintf("consumer-%036d", i) }

func formClassicGroup(t testing.TB, size int) *formedGroup {
	g := newFormedGroup(t)
	sync := &groupspb.Sync{}
	for i := range size {
		j := joinOf(memberName(i), "", true)
		j.Owner = "team"
		g.send(j)
		sync.Assignments = append(sync.Assignments, &groupspb.Assignment{Member: memberName(i), Data: []byte("one")})
	}
	generation := g.send(joinOf(memberName(0), "", false)).Generation
	sync.Caller = &groupspb.Caller{Member: memberName(0), Generation: generation}
	g.send(sync)
	g.last = &groupspb.Caller{Member: memberName(size - 1), Generation: generation}
	return g
}

func formConsumerGroup(t testing.TB, size int) *formedGroup {
	g, topics := newFormedGroup(t), ordersWith(uint32(size))
	answers := make([]*groupspb.Answer, size)
	for pass := range 4 { // a partition moves in three heartbeats
		for i, before := range answers {
			h := (&seated{id: memberName(i)}).joinRequest()
			h.Owner = "team"
			if pass > 0 {
				h.Caller.Generation = before.Generation
				h.Owned = &groupspb.PartitionList{Topics: before.Assigned}
			}
			answers[i], _ = kafkagroups.ExchangeHeartbeat(h, topics.resolve, func() (*groupspb.Answer, error) {
				return g.send(h), nil
			})
		}
	}
	g.last = &groupspb.Caller{Member: memberName(size - 1), Generation: answers[size-1].Generation}
	g.partition = answers[size-1].Assigned[0].Partitions[0]
	return g
}

// frequentRequests returns a function for each request that members send again and again.
func frequentRequests(t testing.TB, size int) map[string]func() {
	classic, consumers := formClassicGroup(t, size), formConsumerGroup(t, size)
	var offset int64
	commit := func(g *formedGroup) {
		offset++
		g.send(&groupspb.Commit{Caller: g.last, Topics: []*groupspb.TopicOffsets{offsetsAt(g.partition, offset)}})
	}
	all := &groupspb.TopicOffsets{Topic: "orders", TopicId: "1d"}
	for p := range int32(size) {
		all.Offsets = append(all.Offsets, &groupspb.Offset{Partition: p})
	}
	classic.send(&groupspb.Commit{Caller: classic.last, Topics: []*groupspb.TopicOffsets{all}})
	read := &groupspb.ReadOffsets{Topics: []string{"orders"}, Names: []string{"orders 0000000007"}}
	check := &groupspb.CheckCommit{Caller: classic.last, Topics: []*groupspb.TopicOffsets{offsetsAt(0, 1)}}
	return map[string]func(){
		"classic/heartbeat":  func() { classic.send(&groupspb.Heartbeat{Caller: classic.last}) },
		"classic/sync":       func() { classic.send(&groupspb.Sync{Caller: classic.last}) },
		"classic/commit":     func() { commit(classic) },
		"consumer/heartbeat": func() { consumers.send(&groupspb.ConsumerHeartbeat{Caller: consumers.last}) },
		"consumer/commit":    func() { commit(consumers) },
		"transaction":        func() { classic.send(check) },
		"offsets":            func() { classic.send(read) },
	}
}

// Decoding allocates for each member, so the allocations show whether a request has touched the others.
func TestFrequentRequestsCostTheSameInALargeGroup(t *testing.T) {
	small, large := frequentRequests(t, 10), frequentRequests(t, kafkagroups.MaxMembers)
	for _, name := range slices.Sorted(maps.Keys(small)) {
		few, many := testing.AllocsPerRun(50, small[name]), testing.AllocsPerRun(50, large[name])
		if many > 1.5*few {
			t.Errorf("%s allocates %v times among 10 members, and %v times among 1,000", name, few, many)
		}
	}
}

// BenchmarkGroupRequests measures only the group's leader, without a network or a disk.
func BenchmarkGroupRequests(b *testing.B) {
	for _, size := range []int{10, kafkagroups.MaxMembers} {
		requests := frequentRequests(b, size)
		for _, name := range slices.Sorted(maps.Keys(requests)) {
			b.Run(fmt.Sprintf("%s/%d", name, size), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					requests[name]()
				}
			})
		}
	}
}

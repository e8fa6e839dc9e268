package kafkagroups_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

var outsider = &groupspb.Caller{Generation: -1}

func offsetsAt(partition int32, offset int64) *groupspb.TopicOffsets {
	return &groupspb.TopicOffsets{Topic: "orders", TopicId: "1d", Offsets: []*groupspb.Offset{{Partition: partition, Offset: offset}}}
}

// isOffset reports whether an answer has only this offset in partition 0, with the time of its commit.
func isOffset(got *groupspb.TopicOffsets, offset int64) bool {
	want := offsetsAt(0, offset)
	want.Offsets[0].CommittedMs = got.Offsets[0].CommittedMs
	return want.Offsets[0].CommittedMs > 0 && proto.Equal(got, want)
}

// alone sends messages to one group, without a cluster and without a keeper.
type alone struct {
	*ringactor.Harness
	t    *testing.T
	kind ringactor.Kind
}

func newAlone(t *testing.T) alone {
	kind := kafkagroups.CheckedKinds(t)[0]
	return alone{ringactor.NewHarness(t, kind), t, kind}
}

func (g alone) expect(message proto.Message, want kafkagroups.Code) *groupspb.Answer {
	g.t.Helper()
	a, err := ringactor.Request[*groupspb.Answer](g.t.Context(), g.Harness, g.kind, "billing", message)
	if err != nil || a.Code != int32(want) {
		g.t.Fatalf("%T: code %d, want %d: %v", message, a.GetCode(), want, err)
	}
	return a
}

func (g alone) commit(who *groupspb.Caller, want kafkagroups.Code, topics ...*groupspb.TopicOffsets) {
	g.t.Helper()
	g.expect(&groupspb.Commit{Caller: who, Topics: topics, MayCreate: true}, want)
}

// idleSince reads the group as a review does.
func (g alone) idleSince() (ms int64) {
	g.t.Helper()
	for found, err := range ringactor.Scan[*groupspb.Group](g.t.Context(), g.Harness, g.kind) {
		if err != nil {
			g.t.Fatal(err)
		}
		ms = found.State.IdleSinceMs
	}
	return ms
}

func (g alone) dropIfIdle(want kafkagroups.Code) {
	g.t.Helper()
	g.expect(&groupspb.DropIdle{IdleSinceMs: g.idleSince()}, want)
}

func joinOf(id, instance string, isNew bool) *groupspb.Join {
	return &groupspb.Join{
		Member: &groupspb.Member{Id: id, Instance: instance, SessionMs: 6000, RebalanceMs: 60_000, Protocols: []string{"range"}},
		IsNew:  isNew, ProtocolType: "consumer", Metadata: &groupspb.Metadata{ByProtocol: [][]byte{[]byte("topics")}},
	}
}

// settle makes a member the only one of a stable group.
func (g alone) settle(id, instance string) *groupspb.Caller {
	g.t.Helper()
	who := &groupspb.Caller{Member: id, Instance: instance, Generation: g.expect(joinOf(id, instance, true), 0).Generation}
	g.expect(&groupspb.Sync{Caller: who, Assignments: []*groupspb.Assignment{{Member: id, Data: []byte("all")}}}, 0)
	return who
}

func TestGroupIsIdleSevenDaysAfterTheLastMemberOrCommit(t *testing.T) {
	g := newAlone(t)
	g.commit(outsider, 0, offsetsAt(0, 5))
	g.Advance(kafkagroups.Retention - time.Second)
	g.commit(outsider, 0, offsetsAt(0, 5))
	g.Advance(kafkagroups.Retention - time.Second)
	ann := g.settle("ann", "")
	g.Advance(2 * kafkagroups.Retention)
	g.expect(&groupspb.Leave{Members: []*groupspb.Caller{ann}}, 0)
	g.Advance(kafkagroups.Retention - time.Second)
	if a := g.expect(&groupspb.ReadOffsets{}, 0); len(a.Topics) != 1 || !isOffset(a.Topics[0], 5) {
		t.Fatalf("the offsets are %v", a.Topics)
	}
	g.dropIfIdle(kafkagroups.NotEmpty)
	g.Advance(2 * time.Second)
	g.dropIfIdle(0)
	g.expect(&groupspb.Describe{}, kafkagroups.NoSuchGroup)
	if a := g.expect(&groupspb.ReadOffsets{}, 0); len(a.Topics) != 0 {
		t.Fatalf("the offsets are still %v", a.Topics)
	}
}

func TestOnlyAnEmptyGroupTakesCommitsFromOutsideOrIsDeleted(t *testing.T) {
	g := newAlone(t)
	g.expect(&groupspb.Commit{Caller: outsider}, kafkagroups.NoSuchGroup)
	g.expect(&groupspb.Delete{}, kafkagroups.NoSuchGroup)
	ann := g.settle("ann", "")
	g.commit(outsider, kafkagroups.UnknownMember, offsetsAt(0, 1))
	g.commit(&groupspb.Caller{Member: "ann"}, kafkagroups.IllegalGeneration, offsetsAt(0, 1))
	g.commit(ann, 0, offsetsAt(0, 1))
	g.expect(&groupspb.Delete{}, kafkagroups.NotEmpty)
	g.expect(&groupspb.Leave{Members: []*groupspb.Caller{ann}}, 0)
	g.commit(ann, kafkagroups.UnknownMember, offsetsAt(0, 2))
	g.expect(joinOf("ann", "", false), kafkagroups.UnknownMember)
	g.commit(outsider, 0, offsetsAt(0, 2))
	g.expect(&groupspb.Delete{}, 0)
}

func TestStaticMemberReturnsWithoutARebalanceAndFencesItsPredecessor(t *testing.T) {
	g := newAlone(t)
	first := g.settle("first", "pod-0")
	a := g.expect(joinOf("second", "pod-0", true), 0)
	if a.Generation != first.Generation || a.Leader == "second" {
		t.Fatalf("the second process would assign, or has caused a rebalance: %v", a)
	}
	if a := g.expect(&groupspb.Sync{Caller: &groupspb.Caller{Member: "second", Instance: "pod-0", Generation: a.Generation}}, 0); string(a.Assignment) != "all" {
		t.Fatalf("its assignment is %q", a.Assignment)
	}
	g.commit(first, kafkagroups.Fenced, offsetsAt(0, 1))
	g.expect(&groupspb.Heartbeat{Caller: first}, kafkagroups.Fenced)
	g.expect(joinOf("first", "pod-0", false), kafkagroups.Fenced)

	third := joinOf("third", "pod-0", true)
	third.Member.Subscription++
	if a := g.expect(third, 0); a.Generation != first.Generation+1 {
		t.Fatalf("other topics have caused no rebalance: %v", a)
	}
}

func TestLeaderThatNeverAssignsIsRemoved(t *testing.T) {
	g := newAlone(t)
	who := &groupspb.Caller{Member: "ann", Generation: g.expect(joinOf("ann", "", true), 0).Generation}
	g.commit(who, kafkagroups.Rebalancing, offsetsAt(0, 1))
	g.Advance(59 * time.Second)
	g.expect(&groupspb.Heartbeat{Caller: who}, 0)
	g.Advance(2 * time.Second)
	g.expect(&groupspb.Heartbeat{Caller: who}, kafkagroups.UnknownMember)
}

func TestJoinsThatDoNotFitAreRefused(t *testing.T) {
	g := newAlone(t)
	ann := g.settle("ann", "")
	otherType, otherProtocol, large := joinOf("bob", "", true), joinOf("bob", "", true), joinOf("bob", "", true)
	otherType.ProtocolType, otherProtocol.Member.Protocols, large.Member.Bytes = "connect", []string{"sticky"}, 1<<20
	g.expect(otherType, kafkagroups.InconsistentProtocol)
	g.expect(otherProtocol, kafkagroups.InconsistentProtocol)
	g.expect(large, kafkagroups.GroupFull)
	g.expect(&groupspb.Heartbeat{Caller: ann}, 0)
}

func TestOffsetsAreLimitedAndReadInPages(t *testing.T) {
	const perCommit = 5000
	g := newAlone(t)
	names := []string{"a", "a-b", "a.b", "b"}
	for _, name := range names {
		topic := &groupspb.TopicOffsets{Topic: name, TopicId: strings.Repeat(name[:1], 32)}
		for p := range int32(perCommit) {
			topic.Offsets = append(topic.Offsets, &groupspb.Offset{Partition: p, Offset: 7})
		}
		g.commit(outsider, 0, topic)
	}
	g.commit(outsider, kafkagroups.TooManyOffsets, offsetsAt(0, 1))
	count := func(topics ...string) (found, pages int) {
		for from := ""; pages == 0 || from != ""; pages++ {
			a := g.expect(&groupspb.ReadOffsets{Topics: topics, From: from}, 0)
			for _, topic := range a.Topics {
				found += len(topic.Offsets)
			}
			from = a.Next
		}
		return found, pages
	}
	for _, topics := range [][]string{nil, names} {
		if found, pages := count(topics...); found != kafkagroups.MaxOffsets || pages < 2 {
			t.Errorf("%v has %d offsets in %d pages", topics, found, pages)
		}
	}
	g.expect(&groupspb.ForgetTopic{Topic: "a", TopicId: "an older one"}, 0)
	g.expect(&groupspb.ForgetTopic{Topic: "b", TopicId: strings.Repeat("b", 32)}, 0)
	if found, _ := count("a", "b"); found != perCommit {
		t.Errorf("%d offsets are left", found)
	}
}

func TestNamedOffsetsAreReadInPages(t *testing.T) {
	g := newAlone(t)
	var names []string
	for p := range int32(600) {
		offsets := offsetsAt(p, 7)
		offsets.Offsets[0].Metadata = make([]byte, kafkagroups.MaxOffsetMetadata)
		g.commit(outsider, 0, offsets)
		names = append(names, fmt.Sprintf("orders %010d", 2*p)) // half of them have no offset
	}
	var next int32
	pages := 0
	for from := ""; pages == 0 || from != ""; pages++ {
		a := g.expect(&groupspb.ReadOffsets{Topics: []string{"orders"}, Names: names, From: from}, 0)
		for _, o := range a.Topics[0].Offsets {
			if o.Partition != next {
				t.Fatalf("got partition %d, want %d", o.Partition, next)
			}
			next += 2
		}
		from = a.Next
	}
	if next != 600 || pages < 2 {
		t.Errorf("%d pages end before partition %d", pages, next)
	}
}

func TestAllOffsetsOfAFullGroupAreDeletedAtOnce(t *testing.T) {
	g := newAlone(t)
	all := &groupspb.TopicPartitions{Topic: "orders"}
	full := &groupspb.TopicOffsets{Topic: "orders"}
	for p := range int32(kafkagroups.MaxOffsets) {
		all.Partitions = append(all.Partitions, p)
		full.Offsets = append(full.Offsets, &groupspb.Offset{Partition: p})
	}
	g.commit(outsider, 0, full)
	g.expect(&groupspb.DeleteOffsets{Topics: []*groupspb.TopicPartitions{all}}, 0)
	g.Advance(time.Hour) // a group without offsets isn't kept for days
	g.expect(&groupspb.Describe{}, kafkagroups.NoSuchGroup)
}

func FuzzSubscription(f *testing.F) {
	whole := "\x00\x01" + "\x00\x00\x00\x02" + "\x00\x01a" + "\x00\x02bc"
	for end := range len(whole) + 1 {
		f.Add(whole[:end])
	}
	f.Fuzz(func(t *testing.T, metadata string) {
		var topics []string
		isComplete := kafkagroups.VisitSubscription([]byte(metadata), func(topic []byte) { topics = append(topics, string(topic)) })
		if len(topics) > len(metadata)/2 || strings.HasPrefix(whole, metadata) && isComplete != slices.Equal(topics, []string{"a", "bc"}) {
			t.Errorf("%q has the topics %q, and is complete: %v", metadata, topics, isComplete)
		}
	})
}

func FuzzAssigned(f *testing.F) {
	whole := []byte("\x00\x01" + "\x00\x00\x00\x02" + "\x00\x01a\x00\x00\x00\x01\x00\x00\x00\x07" + "\x00\x01b\x00\x00\x00\x01\x00\x00\x00\x09")
	all := func(assignment []byte) (found []string) {
		for topic, partition := range kafkagroups.Assigned(assignment) {
			found = append(found, fmt.Sprint(topic, partition))
		}
		return found
	}
	if got := all(whole); !slices.Equal(got, []string{"a7", "b9"}) {
		f.Fatalf("the partitions are %v", got)
	}
	for end := range whole {
		f.Add(whole[:end])
	}
	f.Fuzz(func(t *testing.T, assignment []byte) {
		if found := all(assignment); len(found) > len(assignment)/4 {
			t.Errorf("%d bytes have %d partitions", len(assignment), len(found))
		}
	})
}

func TestCommitRenewsTheSevenDays(t *testing.T) {
	g := newAlone(t)
	for _, offset := range []int64{5, 6, 6} {
		g.commit(outsider, 0, offsetsAt(0, offset))
		g.Advance(kafkagroups.Retention - time.Second)
		g.dropIfIdle(kafkagroups.NotEmpty)
	}
	g.Advance(2 * time.Second)
	g.dropIfIdle(0)
	g.expect(&groupspb.Describe{}, kafkagroups.NoSuchGroup)
}

func TestIdleGroupKeepsItsOffsets(t *testing.T) {
	g := newAlone(t)
	g.commit(outsider, 0, offsetsAt(0, 5))
	g.Advance(10 * kafkagroups.Retention)
	if a := g.expect(&groupspb.ReadOffsets{}, 0); len(a.Topics) != 1 || !isOffset(a.Topics[0], 5) {
		t.Fatalf("the offsets are %v", a.Topics)
	}
}

func TestGroupThatIsUsedAgainIsNotDropped(t *testing.T) {
	for name, use := range map[string]func(alone){
		"a commit": func(g alone) { g.commit(outsider, 0, offsetsAt(0, 5)) },
		"a member": func(g alone) { g.settle("ann", "") },
	} {
		t.Run(name, func(t *testing.T) {
			g := newAlone(t)
			g.commit(outsider, 0, offsetsAt(0, 5))
			g.Advance(kafkagroups.Retention + time.Second)
			found := &groupspb.DropIdle{IdleSinceMs: g.idleSince()}
			use(g)
			g.expect(found, kafkagroups.NotEmpty)
			g.dropIfIdle(kafkagroups.NotEmpty)
		})
	}
}

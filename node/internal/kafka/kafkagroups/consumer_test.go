package kafkagroups_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// catalog is the topics at one index of the metadata.
type catalog struct {
	index  uint64
	topics []*groupspb.Topic
}

func ordersWith(partitions uint32) *catalog {
	return &catalog{1, []*groupspb.Topic{{Name: "orders", Id: "1d", Partitions: partitions}}}
}

// resolve takes a pattern for a prefix.
func (c *catalog) resolve(s *groupspb.Subscription) *groupspb.Resolution {
	return kafkagroups.NewResolution(s, slices.DeleteFunc(slices.Clone(c.topics), func(t *groupspb.Topic) bool {
		return !slices.Contains(s.Names, t.Name) && (s.Pattern == "" || !strings.HasPrefix(t.Name, s.Pattern))
	}), c.index)
}

// seated is a client of the consumer protocol that talks to a group alone.
type seated struct {
	alone
	catalog      *catalog
	id, instance string
	epoch        int32
	assigned     []*groupspb.TopicPartitions
	intervalMs   int32
}

func (g alone) seat(c *catalog, id, instance string, edits ...func(*groupspb.ConsumerHeartbeat)) *seated {
	g.t.Helper()
	m := &seated{alone: g, catalog: c, id: id, instance: instance}
	h := m.joinRequest()
	for _, edit := range edits {
		edit(h)
	}
	m.send(h, 0)
	return m
}

func (m *seated) at(epoch int32) *groupspb.Caller {
	return &groupspb.Caller{Member: m.id, Generation: epoch}
}

func (m *seated) joinRequest() *groupspb.ConsumerHeartbeat {
	return &groupspb.ConsumerHeartbeat{
		Caller: &groupspb.Caller{Member: m.id, Instance: m.instance}, RebalanceMs: new(int32(20_000)), Names: &groupspb.TopicNames{Names: []string{"orders"}},
	}
}

func (m *seated) send(h *groupspb.ConsumerHeartbeat, want kafkagroups.Code) {
	m.t.Helper()
	a, err := kafkagroups.ExchangeHeartbeat(h, m.catalog.resolve, func() (*groupspb.Answer, error) {
		return ringactor.Request[*groupspb.Answer](m.t.Context(), m.Harness, m.kind, "billing", h)
	})
	if err != nil || a.Code != int32(want) {
		m.t.Fatalf("%s: code %d, want %d: %v", m.id, a.GetCode(), want, err)
	}
	if want == 0 {
		m.epoch, m.assigned, m.intervalMs = a.Generation, a.Assigned, a.IntervalMs
	}
}

// beat leaves out all that a client may leave out, even its instance.
func (m *seated) beat() *seated {
	m.t.Helper()
	m.send(&groupspb.ConsumerHeartbeat{Caller: m.at(m.epoch)}, 0)
	return m
}

// confirm says that the client owns just what it was last told.
func (m *seated) confirm() *seated {
	m.t.Helper()
	m.send(&groupspb.ConsumerHeartbeat{Caller: m.at(m.epoch), Owned: &groupspb.PartitionList{Topics: m.assigned}}, 0)
	return m
}

func (m *seated) sendEpoch(epoch int32, want kafkagroups.Code) {
	m.t.Helper()
	m.send(&groupspb.ConsumerHeartbeat{Caller: m.at(epoch)}, want)
}

func (m *seated) has(want string) *seated {
	m.t.Helper()
	var got []string
	for _, t := range m.assigned {
		got = append(got, fmt.Sprint(t.TopicId, t.Partitions))
	}
	if strings.Join(got, " ") != want {
		m.t.Fatalf("%s is assigned %q, want %q", m.id, got, want)
	}
	return m
}

func converge(members ...*seated) {
	for range 3 {
		for _, m := range members {
			m.beat().confirm()
		}
	}
}

func TestPartitionMovesOnlyAfterItsHolderHasConfirmed(t *testing.T) {
	g, topics := newAlone(t), ordersWith(2)
	ann := g.seat(topics, "ann", "").has("1d[0 1]")
	before := ann.epoch
	bob := g.seat(topics, "bob", "").has("")
	ann.beat().has("1d[1]")
	g.commit(ann.at(before), 0, offsetsAt(0, 1))
	if bob.beat().has(""); bob.intervalMs != 1000 || ann.intervalMs != 5000 {
		t.Errorf("the waiting member's interval is %d ms, and the other's %d", bob.intervalMs, ann.intervalMs)
	}
	ann.confirm().has("1d[1]")
	bob.beat().has("1d[0]")

	g.commit(ann.at(before), kafkagroups.StaleEpoch, offsetsAt(0, 2)) // it is late, and would overwrite bob's
	g.commit(ann.at(before), 0, offsetsAt(1, 2))
	g.commit(ann.at(ann.epoch), 0, offsetsAt(0, 2), offsetsAt(1, 2)) // as on Kafka
	g.commit(ann.at(ann.epoch+5), kafkagroups.StaleEpoch, offsetsAt(1, 2))
	g.commit(outsider, kafkagroups.UnknownMember, offsetsAt(1, 2))
}

func TestAnyHeartbeatRemovesAMemberThatRevokesForTooLong(t *testing.T) {
	g, topics := newAlone(t), ordersWith(2)
	ann, bob := g.seat(topics, "ann", ""), g.seat(topics, "bob", "")
	ann.beat()
	g.Advance(19 * time.Second)
	bob.beat().beat().has("")
	g.Advance(2 * time.Second)
	bob.beat().beat().has("1d[0 1]")
	ann.sendEpoch(ann.epoch, kafkagroups.UnknownMember)
}

// Ann's app is stuck, but her client goes on sending heartbeats, as Java's does.
func TestHeartbeatsDoNotProlongARevocation(t *testing.T) {
	g, topics := newAlone(t), ordersWith(2)
	ann, bob := g.seat(topics, "ann", ""), g.seat(topics, "bob", "")
	for range 4 {
		ann.beat()
		g.Advance(5500 * time.Millisecond)
	}
	bob.beat().beat().has("1d[0 1]")
}

func TestRevokedPartitionStaysMarkedWhenItsTargetReturns(t *testing.T) {
	g, topics := newAlone(t), ordersWith(2)
	ann, bob := g.seat(topics, "ann", ""), g.seat(topics, "bob", "")
	ann.beat().has("1d[1]")
	bob.sendEpoch(kafkagroups.LeaveEpoch, 0)
	ann.beat().has("1d[1]").confirm().has("1d[0 1]")
}

func TestLostAnswersAndLateHeartbeatsMoveNothing(t *testing.T) {
	g, topics := newAlone(t), ordersWith(2)
	ann, bob := g.seat(topics, "ann", ""), g.seat(topics, "bob", "")
	first := bob.epoch
	converge(ann, bob)
	second := bob.epoch
	ann.sendEpoch(kafkagroups.LeaveEpoch, 0)
	bob.send(&groupspb.ConsumerHeartbeat{Caller: bob.at(first), Owned: &groupspb.PartitionList{}}, 0)
	if bob.has("1d[0]"); bob.epoch != second {
		t.Fatalf("the repeated answer has the epoch %d, want %d", bob.epoch, second)
	}
	bob.beat().has("1d[0 1]")
	bob.send(&groupspb.ConsumerHeartbeat{Caller: bob.at(first), Names: &groupspb.TopicNames{}}, 0)
	bob.beat().has("1d[0 1]")
	bob.send(&groupspb.ConsumerHeartbeat{Caller: bob.at(second), Names: &groupspb.TopicNames{}}, 0) // its client has lost an answer
	bob.beat().has("")
	bob.sendEpoch(bob.epoch+1, kafkagroups.FencedEpoch)
}

func TestLateJoinFencesItsMember(t *testing.T) {
	g, topics := newAlone(t), ordersWith(2)
	ann, bob := g.seat(topics, "ann", ""), g.seat(topics, "bob", "")
	known := ann.epoch
	ann.send(ann.joinRequest(), 0)
	bob.beat().has("1d[0]")
	ann.sendEpoch(known, kafkagroups.FencedEpoch)
	g.commit(ann.at(known), kafkagroups.StaleEpoch, offsetsAt(0, 1))
}

func TestPartitionThatAClientNeverOwnedNeedsNoSecondConfirmation(t *testing.T) {
	g, topics := newAlone(t), ordersWith(2)
	ann, bob := g.seat(topics, "ann", ""), g.seat(topics, "bob", "")
	ann.send(&groupspb.ConsumerHeartbeat{Caller: ann.at(ann.epoch), Owned: &groupspb.PartitionList{}}, 0)
	bob.beat().has("1d[0]")
}

func TestMissingGroupKnowsNoMember(t *testing.T) {
	ghost := &seated{alone: newAlone(t), id: "ghost"}
	ghost.sendEpoch(7, kafkagroups.UnknownMember)
	ghost.expect(&groupspb.Describe{}, kafkagroups.NoSuchGroup)
}

func TestStaticMemberKeepsItsTargetsWhileItIsAway(t *testing.T) {
	g, topics := newAlone(t), ordersWith(2)
	first, bob := g.seat(topics, "first", "pod-0"), g.seat(topics, "bob", "")
	first.send(first.joinRequest(), 0) // a repeat
	converge(first, bob)
	second := &seated{alone: g, catalog: topics, id: "second", instance: "pod-0"}
	second.send(second.joinRequest(), kafkagroups.UnreleasedInstance)
	known, bobs := first.epoch, bob.epoch
	first.sendEpoch(kafkagroups.AwayEpoch, 0)
	g.commit(first.at(known), kafkagroups.StaleEpoch, offsetsAt(1, 1))
	bob.beat().has("1d[0]")
	second.send(second.joinRequest(), 0)
	second.has("1d[1]")
	if bob.beat().epoch != bobs {
		t.Error("the restart has disturbed the other member")
	}
	second.sendEpoch(kafkagroups.AwayEpoch, 0)
	g.Advance(kafkagroups.ConsumerSession)
	g.expect(&groupspb.Expire{Member: "second"}, 0)
	bob.beat().has("1d[0 1]")
}

func TestTopicsGrowGoAndComeBack(t *testing.T) {
	g, topics := newAlone(t), ordersWith(1)
	ann := g.seat(topics, "ann", "")
	*topics = catalog{5, ordersWith(2).topics}
	ann.beat().has("1d[0 1]")
	*topics = catalog{index: 4} // a node that lags
	ann.beat().has("1d[0 1]")
	*topics = catalog{6, []*groupspb.Topic{{Name: "orders", Id: "2d", Partitions: 1}}}
	reborn := &groupspb.TopicOffsets{Topic: "orders", TopicId: "2d", Offsets: []*groupspb.Offset{{Offset: 60}}}
	g.commit(ann.at(ann.epoch), kafkagroups.UnknownTopic, reborn)
	ann.beat().has("").confirm().has("2d[0]")
	g.commit(ann.at(ann.epoch), 0, reborn)
}

func TestChangedSubscriptionKeepsWhatBothCover(t *testing.T) {
	g, topics := newAlone(t), ordersWith(1)
	topics.topics = append(topics.topics, &groupspb.Topic{Name: "stock", Id: "2d", Partitions: 1})
	ann := g.seat(topics, "ann", "")
	ann.send(&groupspb.ConsumerHeartbeat{Caller: ann.at(ann.epoch), Pattern: new("sto")}, 0)
	ann.has("1d[0] 2d[0]").beat().has("1d[0] 2d[0]")
	ann.send(&groupspb.ConsumerHeartbeat{Caller: ann.at(ann.epoch), Names: &groupspb.TopicNames{}}, 0)
	ann.has("2d[0]").confirm()
	ann.send(&groupspb.ConsumerHeartbeat{Caller: ann.at(ann.epoch), Pattern: new("")}, 0)
	ann.has("")
}

func TestRangeGivesAMemberTheSamePartitionsOfEachTopic(t *testing.T) {
	g, topics := newAlone(t), ordersWith(5)
	topics.topics = append(topics.topics, &groupspb.Topic{Name: "stock", Id: "2d", Partitions: 5})
	both := func(h *groupspb.ConsumerHeartbeat) {
		h.Pattern, h.Assignor = new("stock"), new(kafkagroups.RangeAssignor)
	}
	ann, bob := g.seat(topics, "ann", "", both), g.seat(topics, "bob", "", both)
	converge(ann, bob)
	ann.has("1d[0 1 2] 2d[0 1 2]")
	bob.has("1d[3 4] 2d[3 4]")
}

func TestUniformIsEvenAndMovesOnlyWhatItMust(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	g, topics := newAlone(t), ordersWith(17)
	topics.topics = append(topics.topics, &groupspb.Topic{Name: "stock", Id: "2d", Partitions: 6})
	const total = 23
	var members []*seated
	owners := map[string]string{}
	for step := range 40 {
		changed := fmt.Sprint("member-", step)
		if len(members) < 2 || r.IntN(5) < 3 {
			members = append(members, g.seat(topics, changed, "", func(h *groupspb.ConsumerHeartbeat) { h.Pattern = new("stock") }))
		} else {
			i := r.IntN(len(members))
			changed = members[i].id
			members[i].sendEpoch(kafkagroups.LeaveEpoch, 0)
			members = slices.Delete(members, i, i+1)
		}
		converge(members...)
		before, loads := maps.Clone(owners), map[string]int{}
		clear(owners)
		for _, m := range members {
			for _, topic := range m.assigned {
				for _, p := range topic.Partitions {
					key := fmt.Sprint(topic.Topic, p)
					owners[key] = m.id
					loads[m.id]++
					if step > 0 && before[key] != m.id && before[key] != changed && m.id != changed {
						t.Fatalf("%s has moved from %s to %s because of %s", key, before[key], m.id, changed)
					}
				}
			}
			if extra := loads[m.id] - total/len(members); extra < 0 || extra > 1 {
				t.Fatalf("%s has %d partitions among %d members", m.id, loads[m.id], len(members))
			}
		}
		if len(owners) != total {
			t.Fatalf("only %d partitions have an owner", len(owners))
		}
	}
}

// Each client spells a pattern in its own way, so their members learn of a new topic one after the other.
func TestMembersWithDifferentSubscriptionsEndUpSharingANewTopic(t *testing.T) {
	g, topics := newAlone(t), &catalog{index: 1}
	ann := g.seat(topics, "ann", "", func(h *groupspb.ConsumerHeartbeat) { h.Pattern = new("sto") })
	bob := g.seat(topics, "bob", "", func(h *groupspb.ConsumerHeartbeat) { h.Pattern = new("stock") })
	*topics = catalog{2, []*groupspb.Topic{{Name: "stock", Id: "2d", Partitions: 4}, {Name: "store", Id: "3d", Partitions: 2}}}
	ann.beat().has("2d[0 1 2 3] 3d[0 1]")
	converge(ann, bob)
	ann.has("2d[3] 3d[0 1]")
	bob.has("2d[0 1 2]")
}

func TestKilledStaticMemberReturnsOnceItsSessionIsOver(t *testing.T) {
	g, topics := newAlone(t), ordersWith(1)
	g.seat(topics, "killed", "pod-0")
	next := &seated{alone: g, catalog: topics, id: "next", instance: "pod-0"}
	g.Advance(kafkagroups.ConsumerSession - time.Second)
	g.expect(&groupspb.Expire{Member: "killed"}, 0)
	next.send(next.joinRequest(), kafkagroups.UnreleasedInstance)
	g.Advance(time.Second)
	g.expect(&groupspb.Expire{Member: "killed"}, 0)
	next.send(next.joinRequest(), 0)
	next.has("1d[0]")
}

func TestRestoreRemovesMembersWithSeats(t *testing.T) {
	g, topics := newAlone(t), &catalog{900, ordersWith(1).topics}
	ann := g.seat(topics, "ann", "", func(h *groupspb.ConsumerHeartbeat) { h.Caller.Cluster = "old" })
	restored := &groupspb.Caller{Member: "ann", Generation: ann.epoch, Cluster: "new"}
	g.commit(restored, kafkagroups.UnknownMember, offsetsAt(0, 186))
	ann.send(&groupspb.ConsumerHeartbeat{Caller: restored}, kafkagroups.UnknownMember)
	*topics = *ordersWith(2) // the new cluster's metadata has a lower index
	ann.send(ann.joinRequest(), 0)
	ann.has("1d[0 1]")
}

func TestStaticInstanceChangesItsProtocolAndBack(t *testing.T) {
	g, topics := newAlone(t), ordersWith(2)
	classic := g.settle("classic", "pod-0")
	ann := g.seat(topics, "ann", "pod-0").has("1d[0 1]")
	g.commit(classic, kafkagroups.Fenced, offsetsAt(0, 1))
	g.expect(&groupspb.Heartbeat{Caller: ann.at(classic.Generation)}, kafkagroups.UnknownMember)
	if format := g.expect(&groupspb.Describe{WithMembers: true}, 0).ConsumerGroup.GetFormat(); format != 2 {
		t.Errorf("the format is %d", format)
	}
	ann.sendEpoch(kafkagroups.AwayEpoch, 0)
	g.commit(g.settle("again", "pod-0"), 0, offsetsAt(0, 1))
	ann.sendEpoch(1, kafkagroups.UnknownMember)
}

func TestConsumerGroupsHaveLimits(t *testing.T) {
	g := newAlone(t)
	huge := &seated{alone: g, catalog: ordersWith(kafkagroups.MaxOffsets + 1), id: "huge"}
	huge.send(huge.joinRequest(), kafkagroups.GroupFull)
	g.expect(&groupspb.Describe{}, kafkagroups.NoSuchGroup)

	many := func(prefix string) (topics []*groupspb.Topic) {
		for i := range 5000 {
			topics = append(topics, &groupspb.Topic{Name: fmt.Sprintf("%s-%030d", prefix, i), Id: fmt.Sprintf("%s%031d", prefix, i), Partitions: 4})
		}
		return topics
	}
	topics := &catalog{1, append(many("a"), many("b")...)}
	ann := g.seat(topics, "ann", "", func(h *groupspb.ConsumerHeartbeat) { h.Pattern = new("a") })
	bob := g.seat(topics, "bob", "", func(h *groupspb.ConsumerHeartbeat) { h.Pattern = new("a") })
	bob.send(&groupspb.ConsumerHeartbeat{Caller: bob.at(bob.epoch), Pattern: new("b")}, kafkagroups.GroupFull)
	converge(ann, bob)
	if len(ann.assigned) != 2500 || len(bob.assigned) != 2500 {
		t.Errorf("the members have %d and %d topics", len(ann.assigned), len(bob.assigned))
	}
}

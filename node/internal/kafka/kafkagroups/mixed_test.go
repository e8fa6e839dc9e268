package kafkagroups_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

func joinWith(protocol, id, instance string) *groupspb.Join {
	j := joinOf(id, instance, true)
	j.Member.Protocols = []string{protocol}
	return j
}

// lead makes a classic member the only one of a stable group, with user data in its assignment unless that is nil.
func (g alone) lead(protocol, instance string, userData []byte) *groupspb.Caller {
	g.t.Helper()
	who := &groupspb.Caller{Member: "leader", Instance: instance}
	who.Generation = g.expect(joinWith(protocol, who.Member, instance), 0).Generation
	assignment := kmsg.ConsumerMemberAssignment{
		Topics:   []kmsg.ConsumerMemberAssignmentTopic{{Topic: "orders", Partitions: []int32{0, 1}}},
		UserData: userData,
	}
	assignments := []*groupspb.Assignment{{Member: who.Member, Data: assignment.AppendTo(nil)}}
	g.expect(&groupspb.Sync{Caller: who, Assignments: assignments}, 0)
	return who
}

func (g alone) expectStray(want kafkagroups.Code) {
	g.t.Helper()
	stray := &seated{alone: g, catalog: ordersWith(2), id: "stray"}
	stray.send(stray.joinRequest(), want)
}

func TestAssignorWithUserDataKeepsTheConsumerProtocolOut(t *testing.T) {
	for _, protocol := range []string{"stream", "custom"} {
		g := newAlone(t)
		leader := g.lead(protocol, "", []byte("tasks"))
		g.expectStray(kafkagroups.InconsistentProtocol)
		g.expect(&groupspb.Heartbeat{Caller: leader}, 0)
		g.expect(&groupspb.Leave{Members: []*groupspb.Caller{leader}}, 0)
		g.expectStray(0)
	}
}

func TestAssignorWithoutUserDataLetsTheConsumerProtocolIn(t *testing.T) {
	for _, userData := range [][]byte{nil, {}} {
		g := newAlone(t)
		leader := g.lead("cooperative-sticky", "", userData)
		g.expectStray(0)
		g.expect(&groupspb.Heartbeat{Caller: leader}, kafkagroups.Rebalancing)
	}
}

// Streams rebalances often, and has no assignments until its leader has sent the next ones.
func TestStreamsKeepsTheConsumerProtocolOutWhileItAssigns(t *testing.T) {
	g := newAlone(t)
	g.expect(joinWith("stream", "leader", ""), 0)
	g.expectStray(kafkagroups.InconsistentProtocol)
}

func TestStreamsDoesNotJoinTheConsumerProtocol(t *testing.T) {
	g := newAlone(t)
	ann := g.seat(ordersWith(2), "ann", "")
	g.expect(joinWith("stream", "streams", ""), kafkagroups.InconsistentProtocol)
	ann.beat().has("1d[0 1]")
}

func TestOnlyMemberMayGiveUpItsOwnAssignor(t *testing.T) {
	g := newAlone(t)
	g.lead("custom", "pod-0", []byte("tasks"))
	g.seat(ordersWith(2), "ann", "pod-0").has("1d[0 1]")
}

func FuzzHasUserData(f *testing.F) {
	assignment := kmsg.ConsumerMemberAssignment{
		Topics:   []kmsg.ConsumerMemberAssignmentTopic{{Topic: "a", Partitions: []int32{7}}, {Topic: "bc"}},
		UserData: []byte("tasks"),
	}
	whole := assignment.AppendTo(nil)
	for end := range len(whole) + 1 {
		f.Add(whole[:end])
	}
	f.Add([]byte("\x00\x00\x00\x00\x00\x01\xff\xff\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var parsed kmsg.ConsumerMemberAssignment
		isWhole := parsed.ReadFrom(data) == nil
		if got := kafkagroups.HasUserData(data); isWhole && got != (len(parsed.UserData) > 0) {
			t.Errorf("%q has the user data %q, but the result is %v", data, parsed.UserData, got)
		}
	})
}

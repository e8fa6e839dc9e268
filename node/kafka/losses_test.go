//go:build long

package kafka_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// groupCaller is a member of a group that reads "orders", or an outsider if it has the generation -1.
type groupCaller struct {
	wire
	group, member string
	generation    int32
}

// settled repeats a request while its group has no leader.
func (c *cluster) settled(ask func() int16) (code int16) {
	c.t.Helper()
	c.until("the group answers", func() bool {
		code = ask()
		return !kerr.IsRetriable(kerr.ErrorForCode(code))
	})
	return code
}

func (g *groupCaller) join() int16 {
	joined := g.ask(&kmsg.JoinGroupRequest{
		Version: 3, Group: g.group, SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 1000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
	}).(*kmsg.JoinGroupResponse)
	if joined.ErrorCode != 0 {
		return joined.ErrorCode
	}
	g.member, g.generation = joined.MemberID, joined.Generation
	sync := &kmsg.SyncGroupRequest{Version: 2, Group: g.group, MemberID: g.member, Generation: g.generation}
	return g.ask(sync).(*kmsg.SyncGroupResponse).ErrorCode
}

func (g *groupCaller) commit(offset int64) func() int16 {
	return func() int16 {
		partitions := []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}
		return g.ask(&kmsg.OffsetCommitRequest{
			Version: 5, Group: g.group, MemberID: g.member, Generation: g.generation,
			Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "orders", Partitions: partitions}},
		}).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
	}
}

func (g *groupCaller) expectOffset(want int64, code *kerr.Error) {
	g.t.Helper()
	topics := []kmsg.OffsetFetchRequestTopic{{Topic: "orders", Partitions: []int32{0}}}
	request := &kmsg.OffsetFetchRequest{Version: 5, Group: g.group, Topics: topics}
	got := g.ask(request).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]
	wantCode(g.t, "fetching the offset of "+g.group, got.ErrorCode, code)
	if got.Offset != want {
		g.t.Errorf("the group %s goes on at %d, want %d", g.group, got.Offset, want)
	}
}

// The log loses the offsets 50 to 99, and 100 new records then take the offsets 50 to 149.
func TestGroupsSkipNothingAfterAnAcceptedLoss(t *testing.T) {
	c := startCluster(t, nil)
	cfg := topic.Config{Partitions: 1, ReplicationFactor: 2, MinInSync: 1}
	must(t, c.nodes[0].Topics().Ensure(c.ctx, "orders", cfg))
	c.until("both replicas are in sync", func() bool { return c.described("orders").Partitions[0].State == topic.Online })
	replicas := c.described("orders").Partitions[0].Replicas
	ahead, behind := int(replicas[0]-1), int(replicas[1]-1)
	via := 3 - ahead - behind
	logs, w := topiclog.NewClient(c.nodes[via]), c.dial(via)
	write := func(count int) {
		for i := range count {
			_, err := logs.Append(c.ctx, "orders", 0, fmt.Append(nil, i))
			must(t, err)
		}
	}
	groups := map[string]*groupCaller{}
	for _, name := range []string{"past", "at the cut", "running past", "running", "resting"} {
		groups[name] = &groupCaller{wire: w, group: name, generation: -1}
		if strings.HasPrefix(name, "running") {
			wantCode(t, "joining", c.settled(groups[name].join), nil)
		}
	}
	write(50)
	c.kill(behind)
	write(50)
	for name, offset := range map[string]int64{"past": 100, "at the cut": 50, "running past": 100, "running": 40, "resting": 40} {
		wantCode(t, "committing", c.settled(groups[name].commit(offset)), nil)
	}
	c.kill(ahead)
	c.start(behind)
	c.until("the loss is accepted", func() bool {
		return c.nodes[via].Topics().Elect(c.ctx, "orders", 0, topic.Election{Node: replicas[1], AcceptLoss: true}) == nil
	})
	write(100)

	admin, err := client.New(client.Config{Addresses: []string{c.nodes[via].AdminAddress()}})
	must(t, err)
	defer admin.Close()
	var past *client.KafkaGroup
	c.until("the group has a leader", func() bool {
		past, err = admin.KafkaGroup(c.ctx, "past")
		return err == nil && past.Unknown == 0
	})
	if !strings.Contains(past.Stopped, "orders/0 at 50") {
		t.Errorf("an operator sees %+v", past)
	}
	groups["past"].expectOffset(-1, kerr.PolicyViolation)
	groups["at the cut"].expectOffset(50, nil)
	wantCode(t, "hiding the skip", c.settled(groups["running past"].commit(150)), kerr.PolicyViolation)

	// This member had read up to 100 without a commit, and has gone on from there.
	running := groups["running"]
	wantCode(t, "committing across the loss", c.settled(running.commit(150)), kerr.UnknownMemberID)
	for _, g := range []*groupCaller{running, groups["resting"]} {
		wantCode(t, "joining", c.settled(g.join), nil)
		g.expectOffset(40, nil)
		wantCode(t, "committing after the loss", c.settled(g.commit(150)), nil)
		g.expectOffset(150, nil)
	}

	_, err = admin.ResetKafkaGroup(c.ctx, "past", client.ResetKafkaGroup{To: client.ResetConsumer{Offset: new(uint64(50))}})
	must(t, err)
	groups["past"].expectOffset(50, nil)
}

//go:build long

package kafka_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// handled counts how often the members of a group have got each value.
type handled struct {
	mu     sync.Mutex
	counts map[string]int
}

func (h *handled) distinct() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.counts)
}

// member consumes the topic "orders" in the group "billing" until stop is called, and commits after each poll.
func (c *cluster) member(h *handled, opts ...kgo.Opt) (stop func()) {
	consumer := c.client(append(opts, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(), kgo.HeartbeatInterval(300*time.Millisecond), kgo.FetchMaxWait(200*time.Millisecond))...)
	ctx, cancel := context.WithCancel(c.ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				h.mu.Lock()
				defer h.mu.Unlock()
				h.counts[string(r.Value)]++
			})
			for consumer.CommitUncommittedOffsets(c.ctx) != nil && ctx.Err() == nil {
				continue
			}
			consumer.AllowRebalance()
		}
	})
	stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		consumer.Close()
	})
	c.t.Cleanup(stop)
	return stop
}

// awaitGroup waits until an operator sees so many members share all partitions of "billing", without a lag.
func (c *cluster) awaitGroup(via, members int) (g *client.KafkaGroup) {
	c.t.Helper()
	admin, err := client.New(client.Config{Addresses: []string{c.nodes[via].AdminAddress()}})
	must(c.t, err)
	defer admin.Close()
	c.until(fmt.Sprint(members, " members share the partitions"), func() bool {
		if g, err = admin.KafkaGroup(c.ctx, "billing"); err != nil || g.Lag > 0 || g.Unknown > 0 {
			return false
		}
		owners := map[string]bool{}
		for _, p := range g.Partitions {
			owners[p.Member] = p.Offset != nil
		}
		_, hasOrphans := owners[""]
		return g.MemberCount == members && len(owners) == members && !hasOrphans
	})
	return g
}

// kill stops a node without a drain.
func (c *cluster) kill(i int) {
	ended, cancel := context.WithCancel(c.ctx)
	cancel()
	_ = c.nodes[i].Shutdown(ended) // it only reports that there was no time
}

func TestGroupsSurviveTheLossOfEachNode(t *testing.T) {
	const partitions, perRound = 6, 60
	c := startCluster(t, nil)
	c.create("orders", partitions)
	h, producer, sent := &handled{counts: map[string]int{}}, c.client(kgo.RecordPartitioner(kgo.ManualPartitioner())), 0
	round := func() {
		var records []*kgo.Record
		for range perRound {
			records = append(records, &kgo.Record{Topic: "orders", Partition: int32(sent % partitions), Value: fmt.Append(nil, sent)})
			sent++
		}
		must(t, producer.ProduceSync(c.ctx, records...).FirstErr())
		c.until("all records are handled", func() bool { return h.distinct() == sent })
	}
	stopDynamic := c.member(h) // franz-go is cooperative by default
	stopStatic := c.member(h, kgo.InstanceID("pod-0"))
	round()
	generation := c.awaitGroup(0, 2).Generation
	isSame := func(after string, g *client.KafkaGroup) {
		if g.Generation != generation {
			t.Errorf("%s has caused a rebalance, from generation %d to %d", after, generation, g.Generation)
		}
		generation = g.Generation
	}
	for i := range c.nodes {
		c.kill(i)
		round()
		isSame(fmt.Sprint("the loss of node ", i+1), c.awaitGroup((i+1)%3, 2))
		c.start(i)
		must(t, c.nodes[i].WaitReady(c.ctx))
		c.until("the node has caught up", func() bool {
			d, err := c.nodes[i].Topics().Describe(c.ctx, "orders")
			return err == nil && !slices.ContainsFunc(d.Partitions, func(p topic.Partition) bool { return p.State != topic.Online })
		})
	}
	stopStatic()
	c.member(h, kgo.InstanceID("pod-0"))
	round()
	c.awaitGroup(0, 2)
	stopDynamic()
	round()
	c.awaitGroup(0, 1)
	for value, count := range h.counts {
		if count > 1 {
			t.Errorf("record %s was committed, but handled %d times", value, count)
		}
	}
}

// A returning leader learns that it leads from JoinGroup 9. Before that version, franz-go infers it from the leader's id.
func TestRestartedStaticMembersReadAddedPartitions(t *testing.T) {
	for _, version := range []int16{5, 9} {
		t.Run(fmt.Sprint("JoinGroup ", version), func(t *testing.T) {
			c := startCluster(t, nil)
			c.create("orders", 2)
			versions := kversion.Stable()
			versions.SetMaxKeyVersion(kmsg.JoinGroup.Int16(), version)
			h := &handled{counts: map[string]int{}}
			start := func(pod int) (stop func()) {
				assigned, note := context.WithCancel(c.ctx)
				defer note()
				stop = c.member(h, kgo.InstanceID(fmt.Sprint("pod-", pod)), kgo.MaxVersions(versions), kgo.MetadataMaxAge(200*time.Millisecond),
					kgo.Balancers(kgo.RangeBalancer()), kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { note() }))
				<-assigned.Done()
				return stop
			}
			stops := []func(){start(0), start(1)}
			before := c.awaitGroup(0, 2).Generation
			for pod, stop := range stops {
				stop()
				start(pod)
			}
			if after := c.awaitGroup(0, 2).Generation; after != before {
				t.Errorf("the restarts have caused a rebalance, from generation %d to %d", before, after)
			}
			must(t, c.nodes[0].Topics().AddPartitions(c.ctx, "orders", 4))
			producer := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
			for p := range int32(4) {
				must(t, producer.ProduceSync(c.ctx, &kgo.Record{Topic: "orders", Partition: p, Value: fmt.Append(nil, p)}).FirstErr())
			}
			c.until("the group reads all four partitions", func() bool { return h.distinct() == 4 })
		})
	}
}

func commitRequest(group, name string, offset int64, metadata string) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Version: 7, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, Metadata: &metadata}}},
	}}
}

func offsetRequest(version int16, group, name string) *kmsg.OffsetFetchRequest {
	return &kmsg.OffsetFetchRequest{Version: version, Group: group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: name, Partitions: []int32{0}}}}
}

func joinRequest(group string) *kmsg.JoinGroupRequest {
	return &kmsg.JoinGroupRequest{
		Version: 3, Group: group, SessionTimeoutMillis: 300_000, RebalanceTimeoutMillis: 300_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
	}
}

func (w wire) commit(group, name string, offset int64, metadata string) int16 {
	return w.ask(commitRequest(group, name, offset, metadata)).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
}

func (w wire) committed(version int16, group, name string) kmsg.OffsetFetchResponseTopicPartition {
	return w.ask(offsetRequest(version, group, name)).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]
}

func (w wire) describeGroup(group string) kmsg.DescribeGroupsResponseGroup {
	return w.ask(&kmsg.DescribeGroupsRequest{Version: 4, Groups: []string{group}}).(*kmsg.DescribeGroupsResponse).Groups[0]
}

func (w wire) deleteGroup(group string) int16 {
	return w.ask(&kmsg.DeleteGroupsRequest{Groups: []string{group}}).(*kmsg.DeleteGroupsResponse).Groups[0].ErrorCode
}

func (w wire) deleteOffset(group, name string) int16 {
	topics := []kmsg.OffsetDeleteRequestTopic{{Topic: name, Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)}}
	answer := w.ask(&kmsg.OffsetDeleteRequest{Group: group, Topics: topics}).(*kmsg.OffsetDeleteResponse)
	if answer.ErrorCode != 0 {
		return answer.ErrorCode
	}
	return answer.Topics[0].Partitions[0].ErrorCode
}

func TestRequestsOfGroups(t *testing.T) {
	c := startCluster(t, nil)
	c.create("orders", 1)
	first, second, third := c.dial(0), c.dial(1), c.dial(2)
	c.until("the groups are served", func() bool { return first.commit("audit", "orders", 7, "note") == 0 })

	if p := second.committed(5, "audit", "orders"); p.Offset != 7 || *p.Metadata != "note" {
		t.Errorf("another node has %+v", p)
	}
	if all := third.ask(&kmsg.OffsetFetchRequest{Version: 5, Group: "audit"}).(*kmsg.OffsetFetchResponse); len(all.Topics) != 1 {
		t.Errorf("all offsets are %+v", all)
	}
	wantCode(t, "a long note", first.commit("audit", "orders", 8, strings.Repeat("x", 4097)), kerr.OffsetMetadataTooLarge)
	wantCode(t, "an unknown topic", first.commit("audit", "nil", 8, ""), kerr.UnknownTopicOrPartition)
	wantCode(t, "no name", first.commit("", "orders", 8, ""), kerr.InvalidGroupID)

	joined := first.ask(joinRequest("busy")).(*kmsg.JoinGroupResponse)
	wantCode(t, "a join", joined.ErrorCode, nil)
	wantCode(t, "a commit past the members", second.commit("busy", "orders", 1, ""), kerr.UnknownMemberID)
	wantCode(t, "deleting a group with a member", second.deleteGroup("busy"), kerr.NonEmptyGroup)
	c.until("the nodes know each other, and together list each group once", func() bool {
		var listed []string
		for _, w := range []wire{first, second, third} {
			for _, g := range w.ask(&kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse).Groups {
				listed = append(listed, g.Group)
			}
		}
		slices.Sort(listed)
		return slices.Equal(listed, []string{"audit", "busy"})
	})

	must(t, c.nodes[0].Topics().Delete(c.ctx, "orders"))
	c.create("orders", 1)
	c.until("the old offset no longer counts", func() bool { p := second.committed(5, "audit", "orders"); return p.Offset == -1 && p.ErrorCode == 0 })
	wantCode(t, "deleting a group", third.deleteGroup("audit"), nil)
	wantCode(t, "deleting it again", third.deleteGroup("audit"), kerr.GroupIDNotFound)
	if g := first.describeGroup("audit"); g.State != "Dead" {
		t.Errorf("the deleted group is %+v", g)
	}

	// A join that waits for the first member ends with the drain of its node.
	waiting := joinRequest("busy")
	third.send(waiting)
	c.until("the join waits", func() bool { return len(first.describeGroup("busy").Members) == 2 })
	var drain sync.WaitGroup
	drain.Go(func() { _ = c.nodes[2].Shutdown(c.ctx) })
	wantCode(t, "a join in a drain", third.receive(waiting).(*kmsg.JoinGroupResponse).ErrorCode, kerr.NotCoordinator)
	drain.Wait()
}

func TestGroupsOfOneOffsetFetchShareTheMemoryBudget(t *testing.T) {
	const partitions, noteBytes = 16, 4096
	c := startCluster(t, nil)
	c.create("orders", partitions)
	w := c.dial(0)
	commit := commitRequest("audit", "orders", 7, strings.Repeat("x", noteBytes))
	for p := range int32(partitions) {
		commit.Topics[0].Partitions[0].Partition = p
		c.until("the offset is committed", func() bool { return w.ask(commit).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode == 0 })
	}
	askFor := func(bytes int) error {
		r := &kmsg.OffsetFetchRequest{Version: 8, Groups: slices.Repeat([]kmsg.OffsetFetchRequestGroup{{Group: "audit"}}, bytes/(partitions*noteBytes))}
		w := c.dial(0)
		w.send(r)
		_, err := kafka.ReadAnswer(w, r)
		return err
	}
	if askFor(kafka.MemoryBudget/2) == nil {
		t.Error("a small request has got an answer beyond the budget")
	}
	must(t, askFor(4<<20))
}

func TestNodeWithoutAMajorityDoesNotSayThatThereIsNoOffset(t *testing.T) {
	c := startCluster(t, nil)
	c.create("orders", 1)
	w := c.dial(0)
	c.until("the groups are served", func() bool { return w.commit("audit", "orders", 7, "") == 0 })
	c.kill(1)
	c.kill(2)
	request := offsetRequest(5, "audit", "orders")
	w.send(request)
	if answer, err := kafka.ReadAnswer(w, request); err == nil {
		t.Errorf("got %+v, want a closed connection, after which all clients ask again", answer)
	}
}

func TestRolesNameBothGroupsAndTopics(t *testing.T) {
	tokens := filepath.Join(t.TempDir(), "tokens")
	must(t, os.WriteFile(tokens, []byte("admin root root-s3cret\nread-only watcher watcher-s3cret\nkafka:consume=orders;groups=billing- billing billing-s3cret\n"), 0o600))
	audit := filepath.Join(t.TempDir(), "audit")
	c := startCluster(t, func(cfg *node.Config) { cfg.Admin.TokenFile, cfg.Admin.AuditFile = tokens, audit })
	c.create("orders", 1)
	c.create("salaries", 1)
	signIn := func(token string) wire {
		w := c.dial(0)
		w.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
		_, secret, err := plain.Auth{User: "any", Pass: token}.AsMechanism().Authenticate(c.ctx, "")
		must(t, err)
		wantCode(t, "signing in", w.ask(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: secret}).(*kmsg.SASLAuthenticateResponse).ErrorCode, nil)
		return w
	}
	root, w := signIn("root-s3cret"), signIn("billing-s3cret")
	c.until("the groups are served", func() bool { return root.commit("billing-1", "salaries", 7, "") == 0 })
	for i := range 20 { // so that this node lists some
		wantCode(t, "an admin's commit", root.commit(fmt.Sprint("payroll", i), "orders", 7, ""), nil)
	}

	wantCode(t, "its own commit", w.commit("billing-1", "orders", 1, ""), nil)
	wantCode(t, "a commit in another topic", w.commit("billing-1", "salaries", 1, ""), kerr.TopicAuthorizationFailed)
	wantCode(t, "an offset in another topic", w.committed(5, "billing-1", "salaries").ErrorCode, kerr.TopicAuthorizationFailed)
	if all := w.ask(&kmsg.OffsetFetchRequest{Version: 5, Group: "billing-1"}).(*kmsg.OffsetFetchResponse); len(all.Topics) != 1 || all.Topics[0].Topic != "orders" {
		t.Errorf("it sees the offsets %+v", all.Topics)
	}
	const other = "payroll0"
	for what, code := range map[string]int16{
		"commit":    w.commit(other, "orders", 1, ""),
		"offset":    w.committed(5, other, "orders").ErrorCode,
		"join":      w.ask(joinRequest(other)).(*kmsg.JoinGroupResponse).ErrorCode,
		"sync":      w.ask(&kmsg.SyncGroupRequest{Group: other}).(*kmsg.SyncGroupResponse).ErrorCode,
		"heartbeat": w.ask(&kmsg.HeartbeatRequest{Group: other}).(*kmsg.HeartbeatResponse).ErrorCode,
		"leave":     w.ask(&kmsg.LeaveGroupRequest{Group: other}).(*kmsg.LeaveGroupResponse).ErrorCode,
		"describe":  w.describeGroup(other).ErrorCode,
		"delete":    w.deleteGroup(other),
		"forget":    w.deleteOffset(other, "orders"),
	} {
		wantCode(t, what+" in another group", code, kerr.GroupAuthorizationFailed)
	}
	for _, g := range w.ask(&kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse).Groups {
		if g.Group != "billing-1" {
			t.Errorf("it sees the group %s", g.Group)
		}
	}
	both := w.ask(&kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "billing-1"}, {Group: other}}}).(*kmsg.OffsetFetchResponse).Groups
	if len(both[0].Topics) != 1 || len(both[1].Topics) != 0 || both[1].ErrorCode != kerr.GroupAuthorizationFailed.Code {
		t.Errorf("of two groups it sees %+v", both)
	}
	wantCode(t, "deleting an offset in another topic", w.deleteOffset("billing-1", "salaries"), kerr.TopicAuthorizationFailed)
	wantCode(t, "deleting its own offset", w.deleteOffset("billing-1", "orders"), nil)
	c.until("the deletion is audited", func() bool {
		text, _ := os.ReadFile(audit)
		return strings.Contains(string(text), `"path":"OffsetDelete/billing-1","result":"ok"`)
	})

	watcher := signIn("watcher-s3cret")
	wantCode(t, "a watcher's search", watcher.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: other}).(*kmsg.FindCoordinatorResponse).ErrorCode, nil)
	if watcher.committed(5, "billing-1", "salaries").Offset != 7 || len(watcher.ask(&kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse).Groups) == 0 {
		t.Error("a watcher doesn't see the groups and their offsets")
	}
	for _, code := range []int16{watcher.commit(other, "orders", 1, ""), watcher.deleteOffset(other, "orders"), watcher.deleteGroup(other)} {
		wantCode(t, "a watcher's change", code, kerr.GroupAuthorizationFailed)
	}
	const use = 1<<kmsg.ACLOperationRead | 1<<kmsg.ACLOperationDelete | 1<<kmsg.ACLOperationAlterConfigs
	const describe = 1<<kmsg.ACLOperationDescribe | 1<<kmsg.ACLOperationDescribeConfigs
	for asker, want := range map[wire]int32{watcher: describe, w: use | describe} {
		answer := asker.ask(&kmsg.DescribeGroupsRequest{Version: 6, Groups: []string{"billing-1"}, IncludeAuthorizedOperations: true})
		if got := answer.(*kmsg.DescribeGroupsResponse).Groups[0].AuthorizedOperations; got != want {
			t.Errorf("the operations are %b, want %b", got, want)
		}
	}
}

func TestNodeWithoutTheServerShowsGroups(t *testing.T) {
	c := startCluster(t, func(cfg *node.Config) {
		if cfg.ID == 3 {
			cfg.Kafka.Bind, cfg.Logs.Topics = "", "*"
		}
	})
	c.create("orders", 1)
	w := c.dial(0)
	c.until("the groups are served", func() bool { return w.commit("audit", "orders", 0, "") == 0 })
	admin, err := client.New(client.Config{Addresses: []string{c.nodes[2].AdminAddress()}})
	must(t, err)
	defer admin.Close()
	c.until("the node lists the group", func() bool {
		list, err := admin.KafkaGroups(c.ctx)
		return err == nil && len(list.Groups) == 1 && slices.Equal(list.Groups[0].Topics, []string{"orders"}) && list.Groups[0].Unknown == 0
	})
	_, err = admin.ResetKafkaGroup(c.ctx, "new", client.ResetKafkaGroup{Topic: "orders", To: client.ResetConsumer{End: true}})
	must(t, err)
	if p := w.committed(5, "new", "orders"); p.Offset != 0 {
		t.Errorf("after the reset, a client gets %+v", p)
	}
}

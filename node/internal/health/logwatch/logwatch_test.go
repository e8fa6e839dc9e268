package logwatch

import (
	"fmt"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/internal/status/logstatus"
)

func newNode(id uint64) (*Monitor, func(topic string, partition uint32, s logstatus.State) *logstatus.Entry) {
	system := &actor.ActorSystem{Extensions: extensions.NewExtensions()}
	m := New(id, room.Install(system, ""), logstatus.Install(system, func() {}), actors.NoMetrics)
	return m, func(topic string, partition uint32, s logstatus.State) *logstatus.Entry {
		e := logstatus.Register(system, topic, topic, partition)
		e.Set(s)
		return e
	}
}

func TestFindings(t *testing.T) {
	type state = logstatus.State
	const mib = 1 << 20
	for _, c := range []struct {
		disk    room.State
		replica state
		want    string
	}{
		{room.State{HoldsLogs: true, HoldsData: true, Size: 1 << 40, Room: 1 << 33}, state{Bytes: mib}, ""},
		{room.State{HoldsLogs: true, Dir: "/logs", Size: 100 << 30, Free: 3 << 30, Room: 2 << 30}, state{Bytes: 48 << 30}, "topic_disk_low|/logs is 97% full|oldest 18.0GiB"},
		{room.State{Full: true, Size: 1 << 30, Lacking: 9 * mib}, state{Bytes: mib}, "disk_full|remove other files"},
		{room.State{}, state{Bytes: -1, Full: true}, "disk_full|topics trim orders"},
		{room.State{}, state{Gaps: []logstatus.Gap{{From: 4, To: 7, Why: "EIO"}}}, "topic_copy_damaged|offsets 4 to 6 of orders/0|1 other partition|EIO|drain 2"},
		{room.State{}, state{Gaps: []logstatus.Gap{{From: 4, To: 5, Lost: true}}}, "topic_events_lost|offset 4 of|accept-loss orders 0"},
		{room.State{}, state{Gaps: []logstatus.Gap{{From: 4, To: 5, Lost: true, Accepted: true}}}, ""},
		{room.State{}, state{Damaged: "secret"}, "topic_copy_damaged"},
		{room.State{}, state{ExpiryWaits: true}, "topic_expiry_waits"},
	} {
		m, publish := newNode(2)
		found := func() string {
			var all []string
			for _, p := range (facts{2, []room.State{c.disk}, m.replicas.Topics(), m.replicas.Troubled(), m.replicas}).problems() {
				if p.Message != "" {
					all = append(all, p.Cause, p.Message, p.NextStep)
				}
			}
			return strings.Join(all, " ")
		}
		second, first := publish("orders", 1, c.replica), publish("orders", 0, c.replica)
		for part := range strings.SplitSeq(c.want, "|") {
			if got := found(); !strings.Contains(got, part) || part == "" && got != "" || strings.Contains(got, "secret") {
				t.Errorf("got %q, want %q", got, part)
			}
		}
		first.Remove()
		if second.Remove(); found() != "" {
			t.Errorf("without replicas: %s", found())
		}
	}
}

func TestReportsAddUp(t *testing.T) {
	one, onOne := newNode(1)
	two, onTwo := newNode(2)
	one.sample(nil, 0)
	restarted := onOne("a", 0, logstatus.State{Bytes: 999, AppendedEvents: 30})
	onOne("a", 0, logstatus.State{Leads: true, Start: 10, Safe: 50, End: 55, Bytes: 100, AppendedEvents: 20})
	restarted.Remove()
	onOne("c", 0, logstatus.State{})
	onTwo("a", 0, logstatus.State{Leads: true, Safe: 20, End: 30, Bytes: 60}) // deposed
	onTwo("b", 0, logstatus.State{Bytes: -1})
	one.sample(one.replicas.Topics(), rateInterval)
	ask := func(q Query) []Report { return []Report{two.report(q), one.report(q)} }

	for q, want := range map[Query]string{
		{Limit: 2}:             "[{a a 2 160 {10 0 0}} {b b 1 -1 {0 0 0}}] true",
		{Limit: 2, After: "b"}: "[{c c 1 0 {0 0 0}}] false",
	} {
		if logs := MergeTopics(q, ask(q)); fmt.Sprint(logs.Topics, logs.More) != want {
			t.Errorf("%+v: got %v, want %s", q, logs, want)
		}
	}
	p, _ := MergePartition(0, 1, ask(Query{Topic: "a", TopicID: "a"}))
	if p.Start != 10 || p.End != 50 || p.Bytes != 100 || p.Replicas[0].Lag != 20 || p.Replicas[0].Leads || p.Replicas[1].Lag != 0 {
		t.Errorf("the partition is %+v", p)
	}
	if p, found := MergePartition(0, 1, ask(Query{Topic: "a", TopicID: "newer"})); found {
		t.Errorf("a newer topic with that name has %+v", p)
	}
}

func TestDiskWithoutInodesIsNotShortOfBytes(t *testing.T) {
	f := numberedTopics(0, 1)
	f.disks = []room.State{{Full: true, NoInodes: true, Size: 1 << 30}}
	if got := fmt.Sprint(f.problems()); !strings.Contains(got, "no inodes left") || strings.Contains(got, "MiB") {
		t.Errorf("got %s", got)
	}
}

// A retention that suits this node's partitions might delete nearly all of a larger one elsewhere.
func TestAdviceTouchesNoUnknownPartition(t *testing.T) {
	m, publish := newNode(1)
	for p := range uint32(23) {
		publish("orders", p, logstatus.State{Bytes: 1 << 10})
	}
	publish("orders", 39, logstatus.State{Bytes: 104 << 20, Start: 100, End: 204})
	advice := facts{topics: m.replicas.Topics(), replicas: m.replicas}.makeRoom(room.State{Size: 120 << 20, Room: 8 << 20})
	if !strings.Contains(advice, `topics trim orders 39 --offset 116" deletes about the oldest 16.0MiB`) {
		t.Errorf("the advice is to %s", advice)
	}
}

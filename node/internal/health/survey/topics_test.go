package survey

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// topicFixture has one tracked partition on three nodes, with a minimum of two. Node 1 leads it.
type topicFixture struct {
	*View
	t *metadata.Topic
	p *metadata.Partition
}

func newTopicFixture() topicFixture {
	f := topicFixture{
		healthyView(1), &metadata.Topic{Name: "log", Tracked: true, ReplicationFactor: 3, MinIsr: 2},
		&metadata.Partition{Topic: "log", Leader: 1, Replicas: []uint64{1, 2, 3}, Isr: []uint64{1, 2, 3}},
	}
	f.Topics, f.now = []*metadata.TopicView{{Topic: f.t, Partitions: []*metadata.Partition{f.p}}}, time.Unix(3600, 0)
	for _, n := range f.nodes {
		n.record.State, n.record.Generation, n.record.TopicPatterns = metadata.NodeAlive, 1, []string{"l*"}
		f.p.Copies = append(f.p.Copies, &metadata.Copy{NodeId: n.id, Id: n.id, Generation: 1})
	}
	return f
}

func (f topicFixture) inSync(leader uint64, isr ...uint64) { f.p.Leader, f.p.Isr = leader, isr }

func (f topicFixture) kill(id uint64) {
	n := f.node(id)
	n.meta, n.reported, n.member.State = nil, false, membership.StateDead
}

func (f topicFixture) undeclare(ids ...uint64) {
	for _, id := range ids {
		f.node(id).record.TopicPatterns = nil
	}
}

// move replaces node 2 by node 3, which last advanced some time ago.
func (f topicFixture) move(startedMs int64, ago time.Duration) {
	f.t.ReplicationFactor, f.t.MinIsr, f.p.Isr = 2, 1, []uint64{1, 2}
	f.t.MinimumRule = metadata.MinimumRule_MINIMUM_RULE_CHOSEN
	f.p.Move = &metadata.PartitionMove{Origin: []uint64{1, 2}, Target: []uint64{1, 3}, StartedMs: startedMs}
	f.p.Copies[2].Progress = &metadata.CopyProgress{Offset: 4, Goal: 9, AtMs: f.now.Add(-ago).UnixMilli()}
}

func TestNodeIsReadyWithoutTheReplicasThatLackRoom(t *testing.T) {
	for fullNode, isReady := range map[uint64]bool{1: true, 3: false} {
		f := newTopicFixture()
		f.inSync(2, 2, 3)
		f.p.CopyOn(fullNode).Full = true
		f.judge()
		if missing := f.topicsCatchingUp(); (missing == "") != isReady {
			t.Errorf("node %d is full, and node 1 lacks %q", fullNode, missing)
		}
		if r := f.Redundancy(); r.Missing == "" || r.MissingOnRunningNodes == "" {
			t.Errorf("node %d is full, and the command wait would end although node 1 is behind: %+v", fullNode, r)
		}
	}
}

func TestJudgementOfTopics(t *testing.T) {
	type x = topicFixture
	const (
		moving, weak, stuck   = client.PartitionMoving, client.PartitionUnderReplicated, client.PartitionMoveStuck
		low, offline, unknown = client.PartitionBelowMinimum, client.PartitionOffline, client.PartitionUnknown
	)
	causes := map[client.PartitionState]client.Cause{
		weak: client.CauseTopicReplicaBehind, stuck: client.CauseMoveStuck, low: client.CauseTopicBelowMinimum, offline: client.CauseTopicOffline, unknown: client.CauseUnknown,
	}
	for name, c := range map[string]struct {
		change func(x)
		state  client.PartitionState
		needed string // the nodes that can't stop
		says   string
	}{
		"behind":               {func(f x) { f.inSync(1, 1, 2) }, weak, "12", "node 3 is catching up"},
		"dead, out of set":     {func(f x) { f.inSync(1, 1, 2); f.kill(3) }, weak, "12", "start node 3"},
		"dead, in the set":     {func(f x) { f.kill(3) }, weak, "12", "writes wait"},
		"dead at the floor":    {func(f x) { f.inSync(1, 1, 3); f.kill(3) }, low, "12", "1 replica in sync, and writes need 2"},
		"only copy":            {func(f x) { f.inSync(1, 1); f.t.MinIsr = 1 }, weak, "1", "only in-sync copy"},
		"just restarted":       {func(f x) { f.node(3).generation = 2 }, weak, "12", "node 3 has not opened"},
		"registered again":     {func(f x) { f.node(3).record.Generation = 2 }, weak, "12", "node 3 has not opened"},
		"new disk":             {func(f x) { f.node(3).meta.Self.Replica = 31 }, weak, "12", "node 3 has not opened"},
		"cut link":             {func(f x) { f.p.Unreachable = []uint64{3}; f.inSync(1, 1, 2) }, weak, "12", "the link between the leader, node 1, and node 3 is down"},
		"cut at the floor":     {func(f x) { f.p.Unreachable = []uint64{2, 3}; f.inSync(1, 1, 2) }, low, "123", "repair the network between the leader and nodes 2"},
		"stalled at the floor": {func(f x) { f.p.Lagging = []uint64{2}; f.inSync(1, 1, 2) }, low, "123", "look at the app's disk on node 2"},
		"unconfirmed":          {func(f x) { f.p.Unconfirmed = []uint64{2}; f.inSync(1, 1, 2) }, low, "123", "node 2 is catching up"},
		"too few ends":         {func(f x) { f.p.Unconfirmed = []uint64{1}; f.inSync(0, 1, 2); f.kill(2) }, offline, "13", "their logs must be compared: node 2 is down"},
		"held":                 {func(f x) { f.move(1, 0); f.p.Copies[2].Held = true }, stuck, "", "topics elect log 0 --node 3 --accept-loss"},
		"stopping":             {func(f x) { f.node(3).stopping = true }, weak, "12", "about to stop"},
		"silent leader":        {func(f x) { f.node(1).reported = false }, unknown, "23", "node 1 does not answer"},
		"dead leader":          {func(f x) { f.kill(1) }, offline, "23", "being elected"},
		"last copy is down":    {func(f x) { f.inSync(0, 3); f.kill(3) }, offline, "12", "start node 3; if the data is gone"},
		"last copy fails":      {func(f x) { f.inSync(0, 3); f.p.Failing, f.p.Copies[2].Closed = []uint64{3}, true }, offline, "12", "keeps failing"},
		"last copy is lost":    {func(f x) { f.inSync(0); f.p.Source = &metadata.CopyID{NodeId: 3, Id: 7} }, offline, "123", "restart node 3 with the disk"},
		"chosen copy":          {func(f x) { f.inSync(0); f.kill(3); f.p.Source = &metadata.CopyID{NodeId: 3} }, offline, "12", "chosen: node 3 is down"},
		"new":                  {func(f x) { f.inSync(0); f.p.Unused, f.p.Copies = true, nil }, offline, "123", "being created"},
		"restored":             {func(f x) { f.t.Cluster = "old" }, offline, "123", "was restored"},
		"unanswered":           {func(f x) { f.inSync(0); f.p.Recovery = &metadata.Recovery{Answered: []uint64{1}} }, offline, "123", "waits for nodes 2, 3"},
		"too few found": {func(f x) {
			f.inSync(0)
			f.p.Copies, f.p.Recovery = f.p.Copies[:1], &metadata.Recovery{Answered: f.p.Replicas, Needed: 2}
		}, offline, "123", "found 1 of the 2"},
		"slow move":      {func(f x) { f.move(1, stuckAfter-time.Millisecond) }, moving, "", "offset 4 of 9"},
		"stuck move":     {func(f x) { f.move(1, stuckAfter) }, stuck, "", "stood still for 1m0s"},
		"queued move":    {func(f x) { f.move(0, time.Hour) }, moving, "", "is queued"},
		"queued in vain": {func(f x) { f.move(0, 0); f.kill(3) }, stuck, "", "can't start: node 3 is down"},
		"long move ends": {func(f x) { f.move(1, time.Hour); f.inSync(1, 1, 2, 3); f.t.MinIsr = 2 }, moving, "13", "below its minimum without the node"},
		"roll call": {func(f x) {
			f.p.Move = &metadata.PartitionMove{Origin: f.p.Replicas, Target: []uint64{1, 2}, StartedMs: 1, RollCall: &metadata.RollCall{Staying: []uint64{1, 2}, Answered: []uint64{1}}}
		}, stuck, "12", "waits for a check of the disk on node 2"},
		"gap in the target": {func(f x) {
			f.p.Move, f.p.Copies[1].Gaps = &metadata.PartitionMove{Origin: f.p.Replicas, Target: []uint64{1, 2}, StartedMs: 1}, []*metadata.Gap{{To: 5}}
		}, stuck, "12", "until the gaps on node 2 are filled"},
		"factor lowered":  {func(f x) { f.t.ReplicationFactor = 2 }, moving, "", "should have 2"},
		"factor is ahead": {func(f x) { f.inSync(1, 1, 2); f.p.Replicas = f.p.Isr }, weak, "12", "should have 3"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newTopicFixture()
			c.change(f)
			f.judge()
			p, findings := f.tracked[0].partitions[0], f.Diagnosis("").Findings
			needed, said := "", fmt.Sprint(f.TopicHealth(""), findings)
			for _, n := range f.nodes {
				if reason := p.needs(n.id); reason != "" && f.CanStop(n.id).Answer != client.StopSafe {
					needed, said = needed+fmt.Sprint(n.id), said+reason
				}
			}
			var cause client.Cause
			if i := slices.IndexFunc(findings, func(f client.Finding) bool { return slices.Contains(f.Topics, "log") }); i >= 0 {
				cause = findings[i].Cause
			}
			if p.state != c.state || needed != c.needed || cause != causes[c.state] || !strings.Contains(said, c.says) {
				t.Errorf("state %s, needs %q, cause %q; want %s, %q and %q in:\n%s", p.state, needed, cause, c.state, c.needed, c.says, said)
			}
			tolerated := name == "dead, out of set" || name == "queued in vain"
			if r := f.Redundancy(); r.Missing == "" || (r.MissingOnRunningNodes == "") != tolerated {
				t.Errorf("the redundancy is %+v", r)
			}
		})
	}
}

func TestAnUndeclaredTopicCanBeRolledOutAgain(t *testing.T) {
	for _, lacking := range [][]uint64{{1, 2, 3}, {2, 3}, {3}} {
		f := newTopicFixture()
		f.undeclare(lacking...)
		f.judge()
		if missing, check := f.Redundancy().Missing, f.CanStop(lacking[0]); missing != "" || check.Answer != client.StopSafe {
			t.Errorf("without the topic on %v: %q, %v", lacking, missing, check)
		}
		if found := f.Diagnosis("").Findings; len(found) != 1 || (found[0].Cause == client.CauseTopicUndeclared) != (len(lacking) == 3) {
			t.Errorf("without the topic on %v: %v", lacking, found)
		}
	}
}

func TestNothingIsClaimedOfAnUntrackedTopic(t *testing.T) {
	f := newTopicFixture()
	f.t.Tracked, f.p.Copies, f.p.Isr = false, nil, []uint64{1}
	f.judge()
	if f.TopicHealth("") != nil || f.Redundancy().Missing != "" || len(f.Diagnosis("").Findings) > 0 {
		t.Error(f.TopicHealth(""), f.Redundancy(), f.Diagnosis(""))
	}
	if got := f.CanStop(1).Reasons; !slices.Equal(got, []string{"topic log/0 has no other replica that could lead"}) {
		t.Error(got)
	}
}

func TestTopicsAreUnknownWithoutCurrentMetadata(t *testing.T) {
	f := newTopicFixture()
	f.replicas[actors.GroupMeta][0].Leader = 0
	f.judge()
	if got := f.Redundancy().TopicPartitions; got != (client.PartitionCounts{Unknown: 1}) {
		t.Errorf("%+v", got)
	}
}

func TestADrainCountsOnlyNodesThatRunTheTopic(t *testing.T) {
	f := newTopicFixture()
	f.Kinds, f.t.ReplicationFactor, f.node(1).record.Drain = nil, 2, true
	f.p.Dropping = []uint64{1, 2, 3}
	f.undeclare(3)
	f.judge()
	if found := f.Diagnosis("").Findings[0]; found.Cause != client.CauseMoveBlocked || !strings.Contains(found.NextStep, "topics update log") {
		t.Error(found)
	}
	f.kill(2)
	for id, want := range map[uint64]int{1: 1, 2: 0, 3: 0} {
		if got := f.TopicHoldings(id).Dropping; got != want {
			t.Errorf("the drain of node %d waits for %d drops, want %d", id, got, want)
		}
	}
}

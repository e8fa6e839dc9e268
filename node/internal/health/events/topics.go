package events

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// topicChanges finds the events of topics by comparing the states before and after a log entry. The commands
// alone don't tell, because each of their parts may have been refused.
type topicChanges struct {
	before, after metadata.State
	record        func(client.Event, bool)
	compared      map[*metadata.Partition]bool // an entry can name a partition several times
}

func (t *topicChanges) visit(command proto.Message) {
	switch c := command.(type) {
	case *metadata.ReportReplicas:
		for _, r := range c.Reports {
			t.comparePartition(r.GetTopic(), r.GetPartition(), false)
		}
	case *metadata.SteerPartitions:
		for _, step := range c.Steps {
			t.comparePartition(step.GetTopic(), step.GetPartition(), step.GetType() == metadata.PartitionStep_ACCEPT_LOSS)
		}
	case *metadata.MovePartition:
		t.comparePartition(c.Topic, c.Partition, false)
	case *metadata.ElectLeader:
		t.comparePartition(c.Topic, c.Partition, c.AcceptLoss)
	case *metadata.CancelMove:
		p := t.after.Partition(c.Topic, c.Partition)
		t.partitionEvent(p, client.Event{Type: client.EventMoveCancelled, Replicas: p.Target()}, "goes back to nodes %v: its move is cancelled", p.Target())
	case *metadata.UpdateTopicConfig:
		t.onUpdate(c)
	case *metadata.AddPartitions:
		if t.before.Topic(c.Name) != nil { // otherwise a large topic is being created
			t.topicEvent(c.Name, "has grown to %s", plural.Of(t.after.Topic(c.Name).GetPartitions(), "partition"))
		}
	case *metadata.TrackTopic:
		t.topicEvent(c.Topic, "is tracked")
	case *metadata.RecoverTopics:
		for _, name := range c.Topics {
			if old := t.before.Topic(name); old.GetTracked() && old.Cluster != c.Cluster {
				t.topicEvent(name, "recovers: its partitions look for their best copies")
			}
		}
	}
}

// onUpdate names only the keys of settings, because their values may be long and are the users' data.
func (t *topicChanges) onUpdate(c *metadata.UpdateTopicConfig) {
	keys := slices.Clone(c.RemoveSettings)
	for _, s := range c.SetSettings {
		keys = append(keys, s.GetKey())
	}
	if len(keys) == 0 || c.ReplicationFactor != nil || c.MinIsr != nil || c.MinimumFollows || c.UncleanElection != nil {
		now := t.after.Topic(c.Name)
		t.topicEvent(c.Name, "has replication factor %d, minimum %d, unclean elections %t", now.GetReplicationFactor(), now.GetMinIsr(), now.GetUncleanElection())
	}
	if slices.Sort(keys); len(keys) > 0 {
		t.topicEvent(c.Name, "has changed its settings: %s", strings.Join(keys, ", "))
	}
}

func (t *topicChanges) topicEvent(name, format string, args ...any) {
	t.record(client.Event{Type: client.EventTopicChanged, Topic: name, Message: "topic " + name + " " + fmt.Sprintf(format, args...)}, true)
}

func (t *topicChanges) partitionEvent(p *metadata.Partition, e client.Event, format string, args ...any) {
	e.Topic, e.Partition = p.GetTopic(), new(p.GetPartition())
	e.Message = fmt.Sprintf("%s/%d ", e.Topic, *e.Partition) + fmt.Sprintf(format, args...)
	t.record(e, true)
}

func (t *topicChanges) comparePartition(topic string, index uint32, acceptsLoss bool) {
	old, p := t.before.Partition(topic, index), t.after.Partition(topic, index)
	if old == nil || p == nil || t.compared[p] {
		return
	}
	if t.compared == nil {
		t.compared = map[*metadata.Partition]bool{}
	}
	t.compared[p] = true
	newEpoch := p.LeaderEpoch != old.LeaderEpoch
	switch {
	case acceptsLoss && newEpoch:
		source := p.Source.GetNodeId()
		if len(p.Isr) > 0 {
			source = p.Isr[0]
		}
		t.partitionEvent(p, client.Event{Type: client.EventLossAccepted, Node: source}, "goes on with the data of node %d: acknowledged writes may be lost", source)
	case !p.Unused && len(p.Isr) == 0 && len(old.Isr) > 0:
		t.partitionEvent(p, client.Event{Type: client.EventInSyncChanged}, "has no replica that is known to be in sync")
	case !p.Unused && !slices.Equal(slices.Sorted(slices.Values(p.Isr)), slices.Sorted(slices.Values(old.Isr))):
		t.partitionEvent(p, client.Event{Type: client.EventInSyncChanged, Replicas: p.Isr}, "is in sync on nodes %v", p.Isr)
	}
	switch {
	case newEpoch && p.Leader != 0:
		t.record(client.Event{Type: client.EventLeaderElected, Topic: topic, Partition: &index, Node: p.Leader, Message: fmt.Sprintf("node %d leads %s/%d", p.Leader, topic, index)}, true)
	case newEpoch && old.Leader != 0:
		t.partitionEvent(p, client.Event{Type: client.EventLeaderLost}, "has no leader")
	}
	switch {
	case p.Move != nil && !slices.Equal(p.Move.Target, old.Move.GetTarget()):
		t.partitionEvent(p, client.Event{Type: client.EventMoveStarted, Replicas: p.Move.Target, Reason: p.Move.Reason}, "moves to nodes %v: %s", p.Move.Target, p.Move.Reason)
	case p.Move == nil && old.Move != nil:
		t.partitionEvent(p, client.Event{Type: client.EventMoveFinished, Replicas: p.Replicas}, "is on nodes %v", p.Replicas)
	}
}

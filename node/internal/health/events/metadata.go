package events

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/configkeys"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// maxPerCommand is the number of events of one type that a command may cause. A batch can change thousands of partitions.
const maxPerCommand = 16

// leftOut has what is said of the events beyond maxPerCommand, for the types of which a command can cause many.
var leftOut = []struct {
	of      client.EventType
	message string
}{
	{client.EventLeaderElected, "new leaders of further partitions: %d"},
	{client.EventLeaderLost, "further partitions without a leader: %d"},
	{client.EventInSyncChanged, "further partitions with another in-sync set: %d"},
	{client.EventLossAccepted, "further partitions that may have lost acknowledged writes: %d"},
	{client.EventTopicChanged, "further topics that have changed: %d"},
	{client.EventMoveStarted, "further partitions that move: %d"},
	{client.EventMoveFinished, "further partitions that have moved: %d"},
	{client.EventConfigChanged, "further keys that are set: %d"},
	{client.EventConfigDeleted, "further keys that are deleted: %d"},
}

// onApplied records what a command changed in the metadata.
func (r *recorder) onApplied(m *consensus.Applied) {
	index := m.Entry.Index
	if index <= r.history.seen {
		return // the group restarted, and applies its log again
	}
	r.history.seen = index
	counts := map[client.EventType]int{}
	record := func(e client.Event, ok bool) {
		if ok && index > r.cfg.Replayed {
			if counts[e.Type]++; counts[e.Type] <= maxPerCommand {
				r.history.Record(e)
			}
		}
	}
	for _, change := range configkeys.Record(r.history.Config, m) {
		// Each restore point changes the schedule's key several times, which would crowd out all other events.
		record(configEvent(change), !strings.HasPrefix(change.Key, actors.ReservedPrefix+"backup/"))
	}
	if m.Err == nil {
		after, _ := m.State.(metadata.State)
		topics := topicChanges{before: r.state, after: after, record: record}
		r.state = after
		eachCommand(m.Entry.Command, m.Result, func(command, result proto.Message) {
			record(eventOf(index, command, result))
			topics.visit(command)
		})
	}
	for _, left := range leftOut {
		if more := counts[left.of] - maxPerCommand; more > 0 {
			r.history.Record(client.Event{Type: left.of, Message: fmt.Sprintf(left.message, more)})
		}
	}
}

// eachCommand calls visit for a command, or for those of a batch, with its result.
func eachCommand(command, result proto.Message, visit func(command, result proto.Message)) {
	batch, ok := command.(*metadata.Batch)
	if !ok {
		visit(command, result)
		return
	}
	results := result.(*metadata.BatchApplied).GetResults()
	for i, packed := range batch.GetCommands() {
		command, err := packed.UnmarshalNew()
		if err != nil {
			continue // can't be: it was applied
		}
		if result, err := results[i].UnmarshalNew(); err == nil {
			visit(command, result)
		}
	}
}

// eventOf returns the event of an applied command, and false for commands that operators need not see.
func eventOf(index uint64, command, result proto.Message) (client.Event, bool) {
	switch c := command.(type) {
	case *metadata.UpdateNode:
		if c.Drain == nil {
			return client.Event{}, false
		}
		if c.GetDrain() {
			return client.Event{Type: client.EventDrainStarted, Node: c.GetNodeId(), Message: fmt.Sprintf("node %d drains: its replicas move to other nodes", c.GetNodeId())}, true
		}
		return client.Event{Type: client.EventDrainEnded, Node: c.GetNodeId(), Message: fmt.Sprintf("node %d no longer drains", c.GetNodeId())}, true
	case *metadata.DeregisterNode:
		return client.Event{Type: client.EventNodeRemoved, Node: c.GetNodeId(), Message: fmt.Sprintf("node %d is removed from the metadata", c.GetNodeId())}, true
	case *metadata.CreateTopic:
		t := result.(*metadata.TopicChanged).GetTopic().GetTopic()
		return client.Event{Type: client.EventTopicCreated, Topic: c.GetName(), Message: fmt.Sprintf("topic %s is created with %s", c.GetName(), plural.Of(t.GetPartitions(), "partition"))}, true
	case *metadata.DeleteTopic:
		t := result.(*metadata.TopicChanged).GetTopic().GetTopic()
		deleted := !t.GetRemoving() || t.GetRevision() != index // otherwise further partitions are left
		return client.Event{Type: client.EventTopicDeleted, Topic: c.GetName(), Message: fmt.Sprintf("topic %s is deleted", c.GetName())}, deleted
	case *metadata.CreateKind:
		return client.Event{Type: client.EventKindCreated, Kind: c.GetName(), Message: fmt.Sprintf("kind %s is created with %s", c.GetName(), plural.Of(len(c.GetPartitions()), "partition"))}, true
	case *metadata.DeleteKind:
		return client.Event{Type: client.EventKindDeleted, Kind: c.GetName(), Message: fmt.Sprintf("kind %s is deleted", c.GetName())}, true
	}
	return partitionEvent(command, result)
}

func configEvent(c client.ConfigEvent) client.Event {
	deleted := c.Type == client.ConfigDelete
	if node, ok := joining.BlockedNode(c.Key); ok {
		if deleted {
			return client.Event{Type: client.EventNodeUnblocked, Node: node, Message: fmt.Sprintf("node %d may join again", node)}
		}
		e := client.Event{Type: client.EventNodeBlocked, Node: node, Reason: string(c.Value), Message: fmt.Sprintf("node %d is blocked", node)}
		if e.Reason != "" {
			e.Message += ": " + e.Reason
		}
		return e
	}
	e := client.Event{Type: client.EventConfigChanged, Key: c.Key, Revision: c.Revision, Message: "key " + c.Key + " is set"}
	if deleted {
		e.Type, e.Message = client.EventConfigDeleted, "key "+c.Key+" is deleted"
	}
	return e
}

func partitionEvent(command, result proto.Message) (client.Event, bool) {
	switch c := command.(type) {
	case *metadata.MoveKindPartition:
		e := client.Event{Type: client.EventMoveStarted, Kind: c.GetKind(), Partition: &c.Partition, Reason: c.GetReason()}
		for _, r := range c.GetReplicas() {
			e.Replicas = append(e.Replicas, r.GetNodeId())
		}
		e.Message = fmt.Sprintf("%s/%d moves to nodes %v: %s", e.Kind, c.Partition, e.Replicas, e.Reason)
		return e, true
	case *metadata.SettleKindPartition:
		e := client.Event{Type: client.EventMoveFinished, Kind: c.GetKind(), Partition: &c.Partition}
		for _, r := range result.(*metadata.KindPartitionChanged).GetPartition().GetReplicas() {
			e.Replicas = append(e.Replicas, r.GetNodeId())
		}
		e.Message = fmt.Sprintf("%s/%d is on nodes %v", e.Kind, c.Partition, e.Replicas)
		return e, true
	case *metadata.BeginSplit:
		e := client.Event{Type: client.EventSplitStarted, Kind: c.GetKind(), Partition: &c.Partition, Reason: c.GetReason()}
		e.Message = fmt.Sprintf("%s/%d splits off %[1]s/%[3]d: %s", e.Kind, c.Partition, c.GetChild(), e.Reason)
		return e, true
	case *metadata.FinishSplit:
		child := result.(*metadata.KindPartitionChanged).GetPartition()
		e := client.Event{Type: client.EventSplitFinished, Kind: child.GetKind(), Partition: new(child.GetPartition()), Reason: child.GetSplitReason()}
		e.Message = fmt.Sprintf("%s/%d has got its keys from %[1]s/%[3]d", e.Kind, child.GetPartition(), child.GetPartition()-child.GetModulus()/2)
		return e, true
	case *metadata.CancelSplit:
		child := result.(*metadata.KindPartitionChanged).GetPartition()
		e := client.Event{Type: client.EventSplitCancelled, Kind: child.GetKind(), Partition: new(child.GetPartition() - child.GetModulus()/2)}
		e.Message = fmt.Sprintf("%s/%d keeps its keys, and %[1]s/%[3]d is removed", e.Kind, *e.Partition, child.GetPartition())
		return e, true
	case *metadata.ReassignPartition:
		e := client.Event{Type: client.EventMoveStarted, Topic: c.GetTopic(), Partition: &c.Partition, Replicas: c.GetReplicas()}
		e.Message = fmt.Sprintf("%s/%d moves to nodes %v", e.Topic, c.Partition, e.Replicas)
		return e, true
	case *metadata.UpdatePartitionLeader:
		e := client.Event{Type: client.EventLeaderElected, Topic: c.GetTopic(), Partition: &c.Partition, Node: c.GetLeader().GetNodeId()}
		e.Message = fmt.Sprintf("node %d leads %s/%d", e.Node, e.Topic, c.Partition)
		return e, true
	}
	return client.Event{}, false
}

package client

import (
	"context"
	"encoding/json"
	"iter"
	"net/url"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

// Event is something that a node has seen happen in the cluster. Fields that don't apply to its type are empty.
type Event struct {
	ID        string    `json:"id"`   // the position to continue after
	Time      time.Time `json:"time"` // when the node learned of it
	Type      EventType `json:"type"`
	Message   string    `json:"message"` // the event as a sentence
	Node      uint64    `json:"node,omitempty" openapi:"NodeID"`
	Group     string    `json:"group,omitempty"` // Raft group
	Term      uint64    `json:"term,omitempty"`
	Kind      string    `json:"kind,omitempty"`
	Topic     string    `json:"topic,omitempty"`
	Partition *uint32   `json:"partition,omitempty"`                   // of the kind or the topic
	Replicas  []uint64  `json:"replicas,omitempty" openapi:"[]NodeID"` // node ids
	Reason    string    `json:"reason,omitempty"`
	Key       string    `json:"key,omitempty"` // of the configuration; only for tokens that may read it
	Revision  uint64    `json:"revision,omitempty"`
}

// EventType says what happened.
type EventType string

// The types of events.
const (
	// EventReset means that events before this one may be missing. A client that keeps a view of the cluster has to read it again, for example
	// with Client.Status. A stream that doesn't continue an earlier one begins with it.
	EventReset EventType = "reset"

	EventMemberJoined    EventType = "member_joined" // a node joined, or started again
	EventMemberSuspected EventType = "member_suspected"
	EventMemberRecovered EventType = "member_recovered"
	EventMemberDied      EventType = "member_died"
	EventMemberLeft      EventType = "member_left"
	EventMemberConflict  EventType = "member_conflict" // two data directories use the same node id
	EventPeerRefused     EventType = "peer_refused"    // this node refused another one, or was refused

	EventNodeReady     EventType = "node_ready"   // the node that answers
	EventNodeUnready   EventType = "node_unready" // the node that answers, with the reason
	EventNodeBlocked   EventType = "node_blocked"
	EventNodeUnblocked EventType = "node_unblocked"
	EventNodeRemoved   EventType = "node_removed"
	EventDrainStarted  EventType = "drain_started"
	EventDrainEnded    EventType = "drain_ended"

	EventLeaderElected EventType = "leader_elected" // of a Raft group with a replica on the node that answers, or of a topic's partition
	EventLeaderLost    EventType = "leader_lost"

	EventKindCreated  EventType = "kind_created"
	EventKindDeleted  EventType = "kind_deleted"
	EventTopicCreated EventType = "topic_created"
	EventTopicDeleted EventType = "topic_deleted"
	EventMoveStarted  EventType = "move_started"  // a partition gets other replicas, with the reason
	EventMoveFinished EventType = "move_finished" // the partition of a kind or a tracked topic has the wanted replicas

	EventTopicChanged  EventType = "topic_changed"   // it has new settings or partitions, becomes tracked, or begins to recover
	EventMoveCancelled EventType = "move_cancelled"  // a topic's partition goes back to its former replicas
	EventInSyncChanged EventType = "in_sync_changed" // Replicas is the new in-sync set of a tracked partition
	EventLossAccepted  EventType = "loss_accepted"   // an offline partition goes on with the data of Node

	EventSplitStarted   EventType = "split_started"   // a partition begins to fill a new one, with the reason
	EventSplitFinished  EventType = "split_finished"  // the new one has its keys
	EventSplitCancelled EventType = "split_cancelled" // the new one is removed, and the keys stay where they were

	EventConfigChanged EventType = "config_changed" // Client.WatchConfig also returns the values
	EventConfigDeleted EventType = "config_deleted"

	EventCertificateExpiring EventType = "certificate_expiring" // of the node that answers
	EventCertificateRenewed  EventType = "certificate_renewed"
)

// EventOptions select events.
type EventOptions struct {
	// After is the ID of the last event that the caller has. The events after it follow. If the node no longer has all of them, the
	// first one is an EventReset.
	After string
	// Tail is the number of earlier events to begin with if After is empty.
	Tail int
	// Recorded ends the stream after the events that have already happened.
	Recorded bool
	// Interrupted is called when the connection is lost, before the client connects again. Optional.
	Interrupted func(error)
}

// Events returns events as the node that answers sees them happen, until ctx ends. If the connection is lost, the client connects
// again, if necessary to another node, and continues where it was. An error that it can't solve is the last value:
//
//	for event, err := range c.Events(ctx, client.EventOptions{}) {
//		if err != nil {
//			return err
//		}
//		fmt.Println(event.Message)
//	}
func (c *Client) Events(ctx context.Context, o EventOptions) iter.Seq2[Event, error] {
	query := url.Values{"tail": {strconv.Itoa(o.Tail)}}
	return follow(ctx, c, Operations.WatchEvents(), subscription{query: query, after: o.After, recorded: o.Recorded, interrupted: o.Interrupted})
}

// ConfigEvent is a change of the cluster's configuration.
type ConfigEvent struct {
	Type     ConfigEventType
	Key      string // empty for ConfigReset and ConfigCurrent
	Value    []byte // for ConfigPut
	Revision uint64 // of the change; for ConfigCurrent, that of the cluster
	Lease    uint64 // for ConfigPut: with which the key ends; 0 for none
	Cluster  string // for ConfigCurrent: the id of the cluster, see WatchOptions.Cluster
}

// ConfigEventType says what a ConfigEvent means.
type ConfigEventType string

// The types of ConfigEvent.
const (
	ConfigPut    ConfigEventType = "put"
	ConfigDelete ConfigEventType = "delete"
	// ConfigReset means that changes may be missing. The watched keys follow as they are now, each as a ConfigPut, and then a
	// ConfigCurrent. A key that is not among them does not exist.
	ConfigReset   ConfigEventType = "reset"
	ConfigCurrent ConfigEventType = "current"
)

// WatchOptions select the changes of the configuration.
type WatchOptions struct {
	// Key selects one key, Prefix all keys that begin with it. If both are empty, all keys are watched.
	Key, Prefix string
	// After is the revision of the last change that the caller has. The changes after it follow, or a ConfigReset if the node no longer
	// has all of them. With 0 the stream begins with a ConfigReset.
	After uint64
	// Cluster is the id of the cluster in which After was read, from a ConfigList or a ConfigCurrent. If the cluster was
	// restored since then, the stream begins with a ConfigReset. Set it when you continue from a stored revision.
	Cluster string
	// Recorded ends the stream after the changes that have already happened.
	Recorded bool
	// Interrupted is called when the connection is lost, before the client connects again. Optional.
	Interrupted func(error)
}

// WatchConfig returns the changes of configuration keys in their order, until ctx ends. It continues after a lost connection like
// Events, and misses no change without saying so. After a restore of the cluster it sends a ConfigReset.
func (c *Client) WatchConfig(ctx context.Context, o WatchOptions) iter.Seq2[ConfigEvent, error] {
	query := valuesOf(map[string]string{"key": o.Key, "prefix": o.Prefix})
	s := subscription{query: query, recorded: o.Recorded, interrupted: o.Interrupted}
	if o.After != 0 {
		s.after = strconv.FormatUint(o.After, 10)
		if o.Cluster != "" {
			s.after += "@" + o.Cluster
		}
	}
	return follow(ctx, c, Operations.WatchConfig(), s)
}

// MarshalJSON writes the value as text or as base64, like that of a ConfigEntry.
func (e ConfigEvent) MarshalJSON() ([]byte, error) {
	out := coordwire.ConfigEvent{Type: string(e.Type), Key: e.Key, Revision: e.Revision, Lease: e.Lease, Cluster: e.Cluster}
	if e.Type == ConfigPut {
		out.Value = coordwire.EncodeValue(e.Value)
	}
	return json.Marshal(out)
}

// UnmarshalJSON reads the value from either field.
func (e *ConfigEvent) UnmarshalJSON(b []byte) error {
	var in coordwire.ConfigEvent
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	*e = ConfigEvent{Type: ConfigEventType(in.Type), Key: in.Key, Revision: in.Revision, Lease: in.Lease, Cluster: in.Cluster}
	if e.Type != ConfigPut {
		return nil
	}
	var err error
	e.Value, err = in.Decode()
	return err
}

package client

import "strings"

// Status is the state of a cluster as one node sees it.
type Status struct {
	ClusterID string        `json:"cluster_id"`
	Leader    uint64        `json:"leader" openapi:"NodeID"` // node id of the metadata group's leader; 0 if unknown
	Term      uint64        `json:"term"`
	Nodes     []Node        `json:"nodes"`  // by id
	Topics    []TopicStatus `json:"topics"` // by name
	Kinds     []KindStatus  `json:"kinds"`  // by name
	Diagnosis Diagnosis     `json:"diagnosis"`
	// Redundancy is nil if the node has a version that doesn't observe groups.
	Redundancy *Redundancy `json:"redundancy,omitempty"`
	// TopicHealth lists all tracked topics, by name. Nothing is known about the data of the others.
	TopicHealth []TopicHealth `json:"topic_health,omitempty"`
	// Zones is absent if no zone is preferred, and there is nothing to note about zones.
	Zones *Zones `json:"zones,omitempty"`
	// Backup is nil unless the node has the setting backup.to.
	Backup *BackupStatus `json:"backup,omitempty"`
	// TopicSummary is present only in a summary. There Topics is empty, and TopicHealth has only the 20 partitions
	// that are in the worst states.
	TopicSummary *TopicSummary `json:"topic_summary,omitempty"`
	// BalancePaused is true while an operator has paused the moves for balance.
	BalancePaused bool `json:"balance_paused,omitempty"`
	// Notes lists risks that may be intended. They affect neither the verdict nor the readiness.
	Notes []StatusNote `json:"notes,omitempty"`
}

// StatusNote names a risk, the remedy, and the topics that it affects, if any.
type StatusNote struct {
	Message  string   `json:"message"`
	NextStep string   `json:"next_step"`
	Topics   []string `json:"topics"`
}

// Node is one member in a Status.
type Node struct {
	ID            uint64 `json:"id" openapi:"NodeID"`
	Name          string `json:"name"`
	Address       string `json:"address"`
	GossipAddress string `json:"gossip_address"`
	State         State  `json:"state"`
	Draining      bool   `json:"draining"` // its replicas move to other nodes
	RaftRole      Role   `json:"raft_role"`
	AppliedIndex  uint64 `json:"applied_index"` // of the metadata group; 0 if RaftRole is RoleUnknown
}

// TopicStatus is one topic in a Status.
type TopicStatus struct {
	Name       string      `json:"name" openapi:"TopicName"`
	Partitions []Partition `json:"partitions"`
}

// Partition contains the replicas of one partition, by node id.
type Partition struct {
	Partition   uint32   `json:"partition"`
	Leader      uint64   `json:"leader" openapi:"NodeID"` // 0: none
	LeaderEpoch uint64   `json:"leader_epoch"`
	Replicas    []uint64 `json:"replicas" openapi:"[]NodeID"`
	// ISR lists the replicas that may be elected. Only in a tracked topic does that mean that they have the
	// data. In any other it means that their nodes were alive.
	ISR []uint64 `json:"isr" openapi:"[]NodeID"`

	// A Status leaves out this field and the following ones.
	State string     `json:"state,omitempty" jsonschema:"enum=online,enum=under_replicated,enum=below_minimum,enum=starting,enum=recovering,enum=offline"`
	Move  *TopicMove `json:"move,omitempty"`
	// The progress of replicas outside the in-sync set. The app chooses the unit of offsets.
	CatchingUp      []ReplicaProgress `json:"catching_up,omitempty"`
	Pinned          bool              `json:"pinned,omitempty"`                            // an operator has chosen the replicas
	PreferredLeader uint64            `json:"preferred_leader,omitempty" openapi:"NodeID"` // chosen by an operator
	Failing         []uint64          `json:"failing,omitempty" openapi:"[]NodeID"`        // replicas whose actors keep failing
	Unanswered      []uint64          `json:"unanswered,omitempty" openapi:"[]NodeID"`     // nodes that a recovery waits for
	Lagging         []uint64          `json:"lagging,omitempty" openapi:"[]NodeID"`        // members of ISR that writes have to wait for
	Unreachable     []uint64          `json:"unreachable,omitempty" openapi:"[]NodeID"`    // running replicas to which the leader has no connection
	// Copies says where the logs of the replicas end, while the partition is offline or a copy is held.
	Copies []ReplicaCopy `json:"copies,omitempty"`
	// BestCopy is the node with which an offline partition would go on if a loss were accepted now.
	BestCopy uint64 `json:"best_copy,omitempty" openapi:"NodeID"`
}

// State is the state of a member.
type State string

// The states of a node.
const (
	StateAlive   State = "alive"
	StateSuspect State = "suspect"
	StateDead    State = "dead"
	StateLeft    State = "left"
	StateUnknown State = "unknown"
)

// Role is the role of a node in the Raft group of the metadata.
type Role string

// The roles of a node. RoleUnknown means that the node did not answer in time.
const (
	RoleLeader       Role = "leader"
	RoleFollower     Role = "follower"
	RoleCandidate    Role = "candidate"
	RolePreCandidate Role = "pre_candidate"
	RoleLearner      Role = "learner"
	RoleObserver     Role = "observer" // without a replica, because the group has as many as it may have
	RoleUnknown      Role = "unknown"
)

// Members is the list of members as seen by one node.
type Members struct {
	Self    uint64   `json:"self" openapi:"NodeID"` // id of the node that answered
	Members []Member `json:"members"`
}

// Member is one node of the membership.
type Member struct {
	ID            uint64            `json:"id" openapi:"NodeID"`
	Name          string            `json:"name"`
	Address       string            `json:"address"`
	GossipAddress string            `json:"gossip_address"`
	State         State             `json:"state"`
	Generation    uint64            `json:"generation"`  // of the process
	Incarnation   uint64            `json:"incarnation"` // increases when the node refutes a suspicion
	Tags          map[string]string `json:"tags"`
	RTTMicros     int64             `json:"rtt_us"` // of the last direct probe; 0 if none was answered yet
}

// Topic is one topic with its partitions.
type Topic struct {
	Name              string      `json:"name" openapi:"TopicName"`
	ID                string      `json:"id"` // hexadecimal; a topic that is deleted and created again gets another id
	ReplicationFactor uint32      `json:"replication_factor" jsonschema:"minimum=1"`
	Partitions        []Partition `json:"partitions"`
	// Tracked is true if the app's replicas report who has the data. Nothing is known about the data of other topics.
	Tracked         bool   `json:"tracked"`
	MinInSync       uint32 `json:"min_in_sync,omitempty" jsonschema:"minimum=1"`
	UncleanElection bool   `json:"unclean_election,omitempty"` // an offline partition may lose acknowledged writes in order to get a leader
	// MinInSyncFollows is true if the minimum follows the replication factor. It rises once enough replicas are in sync.
	MinInSyncFollows bool `json:"min_in_sync_follows,omitempty"`
	// Settings is the small map that the topic's replicas receive.
	Settings map[string]string `json:"settings,omitempty"`
	// Warnings has a sentence for each setting that probably doesn't do what was meant. A watch leaves it out.
	Warnings []string `json:"warnings,omitempty"`
	// MayBeStale is true if this comes from a node's own copy of the metadata, and that node hears nothing from a majority.
	MayBeStale bool `json:"may_be_stale,omitempty"`
	// UnknownID is true if the topic was to adopt data, but all nodes have said that they store none under its id.
	UnknownID bool `json:"unknown_id,omitempty"`
}

// Topics is one page of the topics, by name.
type Topics struct {
	Topics []Topic `json:"topics"`
	More   bool    `json:"more"` // there are further topics after the last one
}

// CreateTopic is the request for a new topic.
type CreateTopic struct {
	Name              string `json:"name"` // 1 to 249 of a-z A-Z 0-9 . _ -
	Partitions        uint32 `json:"partitions"`
	ReplicationFactor uint32 `json:"replication_factor,omitempty"` // 0: the cluster's default
}

// TopicOptions are the options of [Client.CreateTopicWith].
type TopicOptions struct {
	// MinInSync is the smallest number of replicas that must have a write. It defaults to a majority of them.
	MinInSync uint32 `json:"min_in_sync,omitempty"`
	// UncleanElection lets an offline partition lose acknowledged writes in order to get a leader.
	UncleanElection bool `json:"unclean_election,omitempty"`
	// Adopt is the id of a tracked topic with this name that a restore has forgotten. The new topic takes over its data.
	Adopt string `json:"adopt,omitempty"`
	// Settings are the topic's first settings, such as &client.TopicSettings{"log.max_age": "7d"}.
	Settings *TopicSettings `json:"settings,omitempty"`
}

// KindStatus describes a kind of replicated actors.
type KindStatus struct {
	Name              string `json:"name"`
	Type              string `json:"type" jsonschema:"enum=durable,enum=machine,enum=actors,enum=singleton,enum=per_partition"` // "durable", "machine", "actors", "singleton" or "per_partition"
	ReplicationFactor uint32 `json:"replication_factor" jsonschema:"minimum=1"`
	Partitions        uint32 `json:"partitions" jsonschema:"minimum=1"` // with those that are being split off
	Moving            uint32 `json:"moving"`                            // partitions whose replicas are being created or moved
	// Splitting counts the splits that are under way, or were asked for and have not begun.
	Splitting uint32 `json:"splitting,omitempty"`
	// SplitProblem says why one of them is stuck, "" if none is.
	SplitProblem string `json:"split_problem,omitempty"`
	// AutoSplit says that partitions split when they are large or busy.
	AutoSplit bool `json:"auto_split,omitempty"`
	// Groups counts the partitions by state. It is zero in a list of kinds.
	Groups GroupCounts `json:"groups,omitzero"`
}

// Kinds is one page of the kinds, by name.
type Kinds struct {
	Kinds []KindStatus `json:"kinds"`
	More  bool         `json:"more"` // there are further kinds after the last one
}

// Kind is one kind with its partitions.
type Kind struct {
	KindStatus
	PartitionList []KindPartition `json:"partition_list"`
}

// KindPartition is a partition of a kind. Its keys are served by the leader.
type KindPartition struct {
	Partition uint32   `json:"partition"`
	Leader    uint64   `json:"leader" openapi:"NodeID"`           // 0: none is known
	Replicas  []uint64 `json:"replicas" openapi:"[]NodeID"`       // where replicas are wanted
	Voters    []uint64 `json:"voters" openapi:"[]NodeID"`         // where they are, empty if no replica answers
	Down      []uint64 `json:"down,omitempty" openapi:"[]NodeID"` // those of Replicas whose nodes are dead or have left
	Moving    bool     `json:"moving"`                            // the voters are not the wanted replicas yet
	Reason    string   `json:"reason"`                            // of the last move

	State    GroupState `json:"state,omitempty"`
	CaughtUp []uint64   `json:"caught_up,omitempty" openapi:"[]NodeID"` // those of Voters that follow the leader and have its log
	Halted   []uint64   `json:"halted,omitempty" openapi:"[]NodeID"`    // nodes whose replicas have halted
	Detail   string     `json:"detail,omitempty"`                       // why the state is not GroupHealthy

	// The partition has the keys whose XXH64, divided by Modulus, leaves its number as the remainder (router.PartitionOf).
	// While it is Filling, they still belong to the partition that it is split off from.
	Modulus     uint32 `json:"modulus,omitempty" jsonschema:"minimum=1"`
	Filling     bool   `json:"filling,omitempty"`
	SplitReason string `json:"split_reason,omitempty"` // why it was split off
}

// Plan has the moves of replicas that the cluster would make now, the most urgent first.
type Plan struct {
	Moves []ReplicaMove `json:"moves"`
	More  uint32        `json:"more"` // number of further moves
	// Waiting lists up to 1,000 moves of logs for which no node has room.
	Waiting []ReplicaMove `json:"waiting,omitempty"`
	// MissingBytes is the room for logs that all waiting moves lack together.
	MissingBytes int64 `json:"missing_bytes,omitempty"`
	// Splits are under way, or begin next because an operator has asked.
	Splits []Split `json:"splits,omitempty"`
	// BalancePaused is true while an operator has paused the moves for balance. Moves leaves them out then.
	BalancePaused bool `json:"balance_paused,omitempty"`
}

// Split gives half of the keys of a partition to a new one.
type Split struct {
	Kind      string `json:"kind"`
	Partition uint32 `json:"partition"`
	Child     uint32 `json:"child" jsonschema:"minimum=1"`
	Reason    string `json:"reason"`
	Begun     bool   `json:"begun"`
}

// ReplicaMove is a planned change of the nodes that have replicas of a partition.
type ReplicaMove struct {
	Name      string   `json:"name"`  // of the kind or topic
	Topic     bool     `json:"topic"` // whether it is a topic
	Partition uint32   `json:"partition"`
	Before    []uint64 `json:"before" openapi:"[]NodeID"`
	After     []uint64 `json:"after" openapi:"[]NodeID"`
	Reason    string   `json:"reason"`
	// Bytes is what the move of a log copies, or 0 if that is unknown.
	Bytes int64 `json:"bytes,omitempty"`
	// MissingBytes is the room for logs that the target of a waiting move lacks, on top of what the earlier ones lack.
	MissingBytes int64 `json:"missing_bytes,omitempty"`
}

// Health is the answer of /livez and /readyz if the node is healthy. Otherwise the answer is an Error.
type Health struct {
	Status     string      `json:"status" jsonschema:"enum=ok"` // "ok"
	Conditions []Condition `json:"conditions,omitempty"`
	Diagnosis  *Diagnosis  `json:"diagnosis,omitempty"`
}

// Condition is a condition that a node must satisfy to be ready.
type Condition struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail,omitempty"`
}

// String returns the name with the detail.
func (c Condition) String() string { return strings.TrimSuffix(c.Name+": "+c.Detail, ": ") }

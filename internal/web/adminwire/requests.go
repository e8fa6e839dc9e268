// Package adminwire declares those JSON bodies of the admin API that no method of package client takes or returns.
// The server, the client and ringactor share them.
package adminwire

// Sender describes who has sent a request, so that a page offers only what its user may do.
type Sender struct {
	Name    string `json:"name,omitempty"` // absent if the node needs no token
	Role    string `json:"role"`           // it is admin if the node needs no token
	Audited bool   `json:"audited"`        // the node writes an audit stream
}

// CreateTopic is the request for a new topic.
type CreateTopic struct {
	Name              string `json:"name" openapi:"TopicName"`
	Partitions        uint32 `json:"partitions" jsonschema:"minimum=1,maximum=100000"`
	ReplicationFactor uint32 `json:"replication_factor,omitempty" jsonschema:"maximum=16"` // 0 or absent: the cluster's default
	// The fewest replicas that must have a write. 0 or absent: a majority.
	MinInSync       uint32 `json:"min_in_sync,omitempty" jsonschema:"maximum=16"`
	UncleanElection bool   `json:"unclean_election,omitempty"` // an offline partition may lose acknowledged writes in order to get a leader
	// The id of a tracked topic with this name that a restore has forgotten. The new topic takes over its data.
	Adopt string `json:"adopt,omitempty"`
	// Up to 32 settings with 4 KiB in all. Keys that begin with "log." belong to the library, which has log.max_age and log.max_bytes.
	Settings map[string]string `json:"settings,omitempty"`
}

// AddPartitions says how many partitions a topic should have.
type AddPartitions struct {
	Total uint32 `json:"total" jsonschema:"minimum=1,maximum=100000"`
}

// TrackTopic says where the data of an untracked topic is.
type TrackTopic struct {
	Sources []uint64 `json:"sources" openapi:"[]NodeID"` // for each partition in order, the node that has its data
}

// ListsOnlyNumbers lifts the limit on values, because the request has a value for each partition.
func (TrackTopic) ListsOnlyNumbers() {}

// Reassignment says where the replicas of a topic's partition should be.
type Reassignment struct {
	Nodes []uint64 `json:"nodes" openapi:"[]NodeID"` // as many as the replication factor
}

package client

import (
	"context"
	"io"
	"net/url"
	"strconv"
)

// LogLevel is the level of a node's log: debug, info, warn or error.
type LogLevel struct {
	Level string `json:"level" jsonschema:"enum=debug,enum=info,enum=warn,enum=error"`
}

// LogLevel returns the log level of the node that answers.
func (c *Client) LogLevel(ctx context.Context) (*LogLevel, error) {
	return Invoke(ctx, c, Operations.GetLogLevel(), nil, nil)
}

// SetLogLevel changes the log level of the node that answers until it restarts or reloads its configuration.
func (c *Client) SetLogLevel(ctx context.Context, level string) (*LogLevel, error) {
	return Invoke(ctx, c, Operations.SetLogLevel(), &LogLevel{level}, nil)
}

// Performance has the measurements of one node.
type Performance struct {
	Node             uint64            `json:"node" openapi:"NodeID"`
	Disk             Latencies         `json:"disk"`  // writing 4 KiB to the disk of the data directory, with a sync
	Peers            []PeerPerformance `json:"peers"` // a message to each other node and its answer
	Commits          Latencies         `json:"commits"`
	CommitsPerSecond int               `json:"commits_per_second"`
	// Problems says what is too slow, with the remedy. It is empty if all is fast enough.
	Problems []string `json:"problems"`
}

// PeerPerformance has the round trips to one node.
type PeerPerformance struct {
	Node uint64 `json:"node" openapi:"NodeID"`
	Latencies
}

// Latencies summarises measured times.
type Latencies struct {
	Count       int   `json:"count"`
	MedianMicro int64 `json:"median_us"`
	P99Micro    int64 `json:"p99_us"`
	WorstMicro  int64 `json:"worst_us"`
}

// CheckPerformance measures the disk of the node that answers, its round trips to the other nodes, and commits of the cluster's metadata. It takes a
// few seconds, and loads the cluster meanwhile. It changes nothing.
func (c *Client) CheckPerformance(ctx context.Context) (*Performance, error) {
	return Invoke(ctx, c, Operations.CheckPerformance(), nil, nil)
}

// Explanation says why the replicas of a topic or a kind are where they are.
type Explanation struct {
	Name              string                 `json:"name" openapi:"TopicName"`
	Topic             bool                   `json:"topic"` // whether it is a topic
	ReplicationFactor int                    `json:"replication_factor" jsonschema:"minimum=1"`
	Nodes             []NodeExplanation      `json:"nodes"`
	Partitions        []PartitionExplanation `json:"partitions"`
}

// NodeExplanation says why a node has that many replicas.
type NodeExplanation struct {
	ID       uint64 `json:"id" openapi:"NodeID"`
	Zone     string `json:"zone"`
	Weight   uint32 `json:"weight"`
	Replicas int    `json:"replicas"` // of this topic or kind
	All      int    `json:"all"`      // of all topics, or of all kinds
	Reason   string `json:"reason"`
}

// PartitionExplanation says where a partition is, and what will change.
type PartitionExplanation struct {
	Partition uint32   `json:"partition"`
	Replicas  []uint64 `json:"replicas" openapi:"[]NodeID"`       // wanted
	Moved     string   `json:"moved"`                             // why the replicas changed last; empty if that is unknown
	Moving    bool     `json:"moving"`                            // the last change is not complete yet
	Next      []uint64 `json:"next,omitempty" openapi:"[]NodeID"` // the replicas after the next move
	Reason    string   `json:"reason"`                            // of the next move; empty if none is planned
}

// Explain says why the replicas of a kind or a topic are where they are. If both have the name, the kind counts unless topic is true.
func (c *Client) Explain(ctx context.Context, name string, topic bool) (*Explanation, error) {
	return Invoke(ctx, c, Operations.Explain(), nil, url.Values{"topic": {strconv.FormatBool(topic)}}, name)
}

// DebugBundle copies a tar.gz with the state of the node that answers to w: its configuration without secrets, status, metrics, goroutines, heap
// profile, recent events and log lines.
func (c *Client) DebugBundle(ctx context.Context, w io.Writer) error {
	return c.download(ctx, callOf(Operations.GetDebugBundle().Spec, nil), w)
}

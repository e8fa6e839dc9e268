package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/health/logwatch"
	"github.com/hupe1980/rivven-cluster/node/internal/health/survey"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	// reportTimeout is how long a node may take for one report about its logs.
	reportTimeout = 2 * time.Second
	// replicaCost is the memory for one replica in such a report and in the answer.
	replicaCost = 512
)

// DescribeLogDirs serves versions 0 to 5 (KIP-113).
//
// Kafka returns the broker's folders, with the size and the lag of each replica. Version 4 adds the size of each volume (KIP-827).
//
// Here each disk of the node is one folder. Behind one address the only broker stands for all nodes, so it shows all their disks.
func (h *Handlers) DescribeLogDirs(c *wire.Call, r *kmsg.DescribeLogDirsRequest, out *kmsg.DescribeLogDirsResponse) {
	if !c.Principal.Role.Allows(access.ReadOnly) {
		out.ErrorCode = errcode.Of(c.Forbid(kerr.ClusterAuthorizationFailed, ""), nil)
		return
	}
	view := h.Brokers.ForListener(c.ListenerIndex())
	var nodes []*nodeFolders
	for n := range view.State.Nodes() {
		if view.IsShared && n.State != metadata.NodeLeft || cluster.BrokerID(n.NodeId) == view.Self.NodeID {
			nodes = append(nodes, &nodeFolders{ctx: c.Ctx, system: h.Node.System(), node: n, hasFailed: !view.IsRunning(n.NodeId)})
		}
	}
	isWanted := wantedPartitions(r.Topics)
	partitionCost := cluster.PartitionCost + min(len(nodes), metadata.MaxReplicationFactor)*replicaCost
	err := c.Reserve(h.Topics.CountPartitions(c.MayDescribeTopic) * partitionCost)
	var jobs []func()
	if err == nil {
		err = h.Topics.Each(c.Ctx, c, func(d topic.Description) {
			for _, n := range nodes {
				for _, q := range n.queriesFor(d, isWanted) {
					jobs = append(jobs, func() { n.readReplicas(q, isWanted) })
				}
			}
		})
	}
	if err != nil {
		c.CloseConnection() // older versions have no place for an error, and an empty answer means a refusal there
		return
	}
	c.InParallel(len(nodes), func(i int) { nodes[i].readDisks() })
	c.RunAll(jobs)
	for _, n := range nodes {
		for _, dir := range n.dirs() {
			if view.IsShared { // the nodes probably use the same paths
				dir.Dir = fmt.Sprintf("node-%d:%s", n.node.NodeId, dir.Dir)
			}
			out.Dirs = append(out.Dirs, dir)
		}
	}
}

type partitionFilter func(name string, partition uint32) bool

func wantedPartitions(topics []kmsg.DescribeLogDirsRequestTopic) partitionFilter {
	wanted := map[topic.Key]bool{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			wanted[topic.Key{Topic: t.Topic, Partition: uint32(p)}] = true
		}
	}
	return func(name string, partition uint32) bool {
		return topics == nil || wanted[topic.Key{Topic: name, Partition: partition}]
	}
}

type storedReplica = kmsg.DescribeLogDirsResponseDirTopicPartition

// A folder is one disk of a node, with its replicas by their topics.
type folder struct {
	disk, path string
	size, free int64
	replicas   map[string][]storedReplica
}

// nodeFolders collects what one node stores, from the same reports as the admin API.
type nodeFolders struct {
	ctx    context.Context
	system *actor.ActorSystem
	node   *metadata.Node

	mu      sync.Mutex
	folders []folder
	// hasFailed means that a report is missing. The node isn't asked again, and tools get an error instead of sizes that are too small.
	hasFailed bool
}

// queriesFor returns a query for each page of a topic in which the node has a wanted replica.
func (n *nodeFolders) queriesFor(d topic.Description, isWanted partitionFilter) (queries []logwatch.Query) {
	isHere := func(p topic.Partition) bool {
		return isWanted(d.Name, p.Key.Partition) && slices.Contains(p.Replicas, n.node.NodeId)
	}
	for page := range slices.Chunk(d.Partitions, logwatch.MaxPartitions) {
		if slices.ContainsFunc(page, isHere) {
			queries = append(queries, logwatch.Query{Topic: d.Name, TopicID: d.ID, From: page[0].Key.Partition})
		}
	}
	return queries
}

// ask calls use with the node's report, and holds mu meanwhile.
func (n *nodeFolders) ask(q logwatch.Query, use func(logwatch.Report)) {
	n.mu.Lock()
	hasFailed := n.hasFailed
	n.mu.Unlock()
	if hasFailed {
		return
	}
	ctx, cancel := context.WithTimeout(n.ctx, reportTimeout)
	defer cancel()
	query, _ := json.Marshal(q) // it has only strings and numbers
	res, _ := live.Ask(ctx, n.system, actor.NewPID(n.node.Address, actors.NameHealth), &survey.GetLogs{Query: query})
	answer, _ := res.(*survey.Logs)

	n.mu.Lock()
	defer n.mu.Unlock()
	var report logwatch.Report
	if json.Unmarshal(answer.GetReport(), &report) != nil {
		n.hasFailed = true
		return
	}
	use(report)
}

func (n *nodeFolders) readDisks() {
	n.ask(logwatch.Query{Limit: 1}, func(report logwatch.Report) {
		for _, d := range report.Disks {
			n.folders = append(n.folders, folder{disk: d.Name, path: cmp.Or(report.Paths[d.Name], d.Name), size: d.Size, free: d.Free})
		}
	})
	if len(n.folders) == 0 { // the node hasn't answered, or hasn't measured its disk yet
		n.folders = []folder{{path: "data", size: -1, free: -1}}
	}
}

func (n *nodeFolders) readReplicas(q logwatch.Query, isWanted partitionFilter) {
	n.ask(q, func(report logwatch.Report) {
		// What an app's own storage keeps counts towards the first disk.
		f := &n.folders[max(slices.IndexFunc(n.folders, func(f folder) bool { return f.disk == report.Disk }), 0)]
		if f.replicas == nil {
			f.replicas = map[string][]storedReplica{}
		}
		for partition, r := range report.Replicas {
			if isWanted(q.Topic, partition) {
				lag := max(int64(r.Acknowledged)-int64(r.End), 0)
				f.replicas[q.Topic] = append(f.replicas[q.Topic], storedReplica{Partition: int32(partition), Size: max(r.Bytes, 0), OffsetLag: lag})
			}
		}
	})
}

func (n *nodeFolders) dirs() (dirs []kmsg.DescribeLogDirsResponseDir) {
	for _, f := range n.folders {
		dir := kmsg.DescribeLogDirsResponseDir{Dir: f.path, TotalBytes: f.size, UsableBytes: f.free}
		if n.hasFailed {
			dir.ErrorCode = kerr.KafkaStorageError.Code
			f.replicas = nil
		}
		for _, name := range slices.Sorted(maps.Keys(f.replicas)) {
			slices.SortFunc(f.replicas[name], func(a, b storedReplica) int { return cmp.Compare(a.Partition, b.Partition) })
			dir.Topics = append(dir.Topics, kmsg.DescribeLogDirsResponseDirTopic{Topic: name, Partitions: f.replicas[name]})
		}
		dirs = append(dirs, dir)
	}
	return dirs
}

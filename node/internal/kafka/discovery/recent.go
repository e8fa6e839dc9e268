package discovery

import (
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
)

// recentLife limits the memory of recentPartitions, and how late a partition is shown as offline.
const recentLife = time.Second

type (
	partitionEntry = kmsg.MetadataResponseTopicPartition
	partitionList  = []partitionEntry
)

// recentPartitions lets the answers of one second share their lists of partitions, because the clients of a topic tend
// to ask at the same time. Nobody changes such a list. The zero value is ready.
type recentPartitions struct {
	// mu is also held while a list is built. One check of the metadata can release a thousand requests, and if they all
	// built their own, each step of the cluster's own commands would wait for a processor behind them.
	mu    sync.Mutex
	lists map[recentKey]recentList
}

type recentKey struct {
	topic    string
	listener int
}

// A recentList counts only for the brokers and the metadata that it was built from.
type recentList struct {
	partitions partitionList
	view       *cluster.View
	snapshot   cluster.Snapshot
}

func (r *recentPartitions) get(key recentKey, v *cluster.View, s cluster.Snapshot,
	build func() partitionList,
) partitionList {
	r.mu.Lock()
	defer r.mu.Unlock()
	if known := r.lists[key]; known.view == v && known.snapshot.HasSameTopics(s) {
		return known.partitions
	}
	partitions := build()
	// An outage can end a moment after the change of the metadata that ends it.
	if slices.ContainsFunc(partitions, func(p partitionEntry) bool { return p.ErrorCode != 0 }) {
		return partitions
	}
	if r.lists == nil {
		r.lists = map[recentKey]recentList{}
		time.AfterFunc(recentLife, r.forget)
	}
	r.lists[key] = recentList{partitions, v, s}
	return partitions
}

func (r *recentPartitions) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lists = nil
}

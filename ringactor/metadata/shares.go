package metadata

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
)

// With their reserves, these are MaxTopics and MaxPartitionsTotal.
const sharedTopics, sharedReplicas = MaxTopics * 4 / 5, MaxPartitionsTotal * 4 / 5

// A Share limits the topics of a team, so that others can still create theirs. No topic has a stored owner. A team is
// charged for all that have its names, no matter who created them.
type Share struct {
	// Names and Prefixes cover the team's topics.
	Names, Prefixes []string
	// ReplicasPerNode is the limit for all topics together, as an average over the registered nodes.
	ReplicasPerNode int
}

func (share Share) covers(topic string) bool {
	begins := func(prefix string) bool { return strings.HasPrefix(topic, prefix) }
	return slices.Contains(share.Names, topic) || slices.ContainsFunc(share.Prefixes, begins)
}

// Check returns an error unless the team may add so many topics, and so many replicas of partitions. It is no rule of
// Apply, so it may change without a feature level.
func (share Share) Check(s State, moreTopics, moreReplicas int) error {
	limit := min(share.ReplicasPerNode*s.NodeCount(), sharedReplicas)
	isFarBelow := s.PartitionCount()*min(s.NodeCount(), MaxReplicationFactor)+moreReplicas <= limit
	if isFarBelow && s.TopicCount()+moreTopics <= sharedTopics { // that spares a look at each topic
		return nil
	}
	var replicas, ownReplicas, ownTopics int
	for t := range s.Topics() {
		size := int(t.Partitions * t.ReplicationFactor)
		replicas += size
		if share.covers(t.Name) {
			ownReplicas += size
			ownTopics++
		}
	}
	switch {
	case !fairshare.Allows(limit, replicas, ownReplicas, moreReplicas):
		return fmt.Errorf("the team's partitions have %d of the cluster's %d replicas, and with a limit of %d, "+
			"%d more would leave too little room for others", ownReplicas, replicas, limit, moreReplicas)
	case moreTopics > 0 && !fairshare.Allows(sharedTopics, s.TopicCount(), ownTopics, moreTopics):
		return fmt.Errorf("the team has %d of the cluster's %d topics, and with a limit of %d, "+
			"more would leave too little room for others", ownTopics, s.TopicCount(), sharedTopics)
	}
	return nil
}

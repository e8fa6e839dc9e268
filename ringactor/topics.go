package ringactor

import (
	"context"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topichost"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// Topics declares that the app stores the partitions of the topics whose names match a pattern, in which "*"
// stands for any text. Give the result to your nodes like any other kind. If several patterns match, the first
// one counts. Package [topic] describes what the app must do, and what it is promised.
//
// Such topics are tracked when they are created, and only nodes that declare them get their replicas. A pattern
// doesn't apply to an existing topic until an operator has it tracked.
//
// props is called for each replica on the node, and again after the replica's actor has failed. It must not block.
//
// stored lists the partitions of which the app has any data on a node. It is called before the first actor starts,
// outside of actors, and may block. It must return an error if it can't tell, as when a disk isn't mounted.
func Topics(pattern string, props func(topic.Replica) *actor.Props, stored func(context.Context, topic.Host) ([]topic.Key, error)) Kind {
	return Kind{Name: pattern, replicas: &topichost.Declaration{Pattern: pattern, Props: props, Stored: stored}}
}

// IsForTopics reports whether the kind comes from [Topics]. Such a kind has no keys,
// and the cluster doesn't list it among its kinds. Apps don't need it.
func (k Kind) IsForTopics() bool { return k.replicas != nil }

// TopicTags returns the tags by which a node declares the topics among its kinds. Apps don't need it.
func TopicTags(kinds []Kind) map[string]string { return manager.TopicTags(declarations(kinds)) }

func declarations(kinds []Kind) (all []topichost.Declaration) {
	for _, k := range kinds {
		if k.replicas != nil {
			all = append(all, *k.replicas)
		}
	}
	return all
}

// IsStoredByApp is for package node, and apps don't need it. It reports whether some kinds declare a topic, and keep its data
// in anything but topiclog.Files.
func IsStoredByApp(kinds []Kind, topic string) bool {
	declared := declarations(kinds)
	i := slices.IndexFunc(declared, func(d topichost.Declaration) bool { return metadata.MatchTopic(d.Pattern, topic) })
	return i >= 0 && declared[i].Files == nil
}

package testkit

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// withConfiguredLogs puts the logs of the setting logs.topics on the node's [AppDisk]. The node then finds that pattern
// declared, and doesn't open real files for it.
func (n *Node) withConfiguredLogs(cfg node.Config, kinds []ringactor.Kind) []ringactor.Kind {
	pattern := cfg.Logs.Topics
	covers := func(k ringactor.Kind) bool {
		return k.IsForTopics() && metadata.MatchTopic(k.Name, pattern)
	}
	if pattern == "" || slices.ContainsFunc(kinds, covers) {
		return kinds
	}
	files := topiclog.FilesOn(func(topic.Host) storage.Disk { return n.AppDisk() })
	return append(slices.Clip(kinds), ringactor.AsConfiguredLog(topiclog.Topics(pattern, files)))
}

package statewiring

import (
	"cmp"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const defaultLogsDir = "events"

// WithConfiguredLogs adds the topics of the setting logs.topics to a program's kinds. They come after the program's own,
// because the first pattern that matches a topic counts.
func WithConfiguredLogs(kinds []ringactor.Kind, cfg config.Config) []ringactor.Kind {
	var own []string
	for _, k := range kinds {
		if k.IsForTopics() {
			own = append(own, k.Name)
		}
	}
	pattern := cfg.Logs.Topics
	if pattern == "" && cfg.Kafka.Bind != "" && len(own) == 0 {
		pattern = "*"
	}
	if pattern == "" || slices.ContainsFunc(own, func(other string) bool { return metadata.MatchTopic(other, pattern) }) {
		return kinds
	}
	logs := topiclog.Topics(pattern, topiclog.Files(cmp.Or(cfg.Logs.Dir, defaultLogsDir)))
	return append(slices.Clip(kinds), ringactor.AsConfiguredLog(logs))
}

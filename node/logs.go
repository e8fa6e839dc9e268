package node

import (
	"cmp"
	"errors"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const defaultLogsDir = "events"

// addLogs declares the topics of the setting logs.topics. They come after the program's own, because the first pattern
// that matches a topic counts.
func (o *options) addLogs(cfg Config) error {
	var own []string
	for _, k := range o.kinds {
		if k.IsForTopics() && k.Props == nil {
			own = append(own, k.Name)
		}
	}
	pattern := cfg.Logs.Topics
	if pattern == "" && cfg.Kafka.Bind != "" && len(own) == 0 && o.components.ring {
		pattern = "*"
	}
	isCovered := slices.ContainsFunc(own, func(other string) bool { return metadata.MatchTopic(other, pattern) })
	switch {
	case pattern == "" || isCovered:
		return nil
	case !o.components.ring:
		return errors.New("logs.topics is set, but only a full node can store logs")
	}
	logs := topiclog.Topics(pattern, topiclog.Files(cmp.Or(cfg.Logs.Dir, defaultLogsDir)))
	o.kinds = append(slices.Clip(o.kinds), ringactor.AsConfiguredLog(logs))
	return nil
}

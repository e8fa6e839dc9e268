package backup

import (
	"context"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// ownTopicsRefused is a source that refuses at once the topics whose data this node's app stores itself. Their replicas
// may speak no protocol that we know, so asking them would only end in a timeout, which looks as if it could pass.
type ownTopicsRefused struct {
	logcopy.Source
	isOwn func(topic string) bool
}

func (s ownTopicsRefused) Describe(ctx context.Context, key logcopy.Key) (logcopy.Log, error) {
	if s.isOwn != nil && s.isOwn(key.Topic) {
		return logcopy.Log{}, logcopy.StoredByApp(key.Topic)
	}
	return s.Source.Describe(ctx, key)
}

func (c *cluster) newLogReader() logReader {
	system := c.system.ActorSystem
	return logReader{ownTopicsRefused{topiclog.BackupSource(system), c.cfg.IsOwnTopic}, system, c.env}
}

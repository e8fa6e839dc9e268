//go:build long

package e2e

import (
	"context"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// hasCompacted reports whether the app runs internal/app/compacted.go.
func (c *appCluster) hasCompacted() bool {
	return slices.Contains(c.members[0].environment, "APP_COMPACTED=1")
}

func writeCompacted(ctx context.Context, c *appCluster, i item) error {
	if !c.hasCompacted() {
		return nil
	}
	if checkTopic(ctx, c, item{"compacted", 1}) != nil {
		topic := client.CreateTopic{Name: "compacted", Partitions: 1, ReplicationFactor: uint32(c.replicas)}
		settings := &client.TopicSettings{"log.compact": "true", "log.compact.max_lag": "1s"}
		if _, err := c.api.CreateTopicWith(ctx, topic, client.TopicOptions{Settings: settings}); err != nil {
			return err
		}
	}
	return addTo("supersede")(ctx, c, i)
}

func checkCompacted(ctx context.Context, c *appCluster, i item) error {
	if !c.hasCompacted() || c.lacksAppData {
		return nil
	}
	return eventually(ctx, func() error { return readFrom("survivor")(ctx, c, i) })
}

func resizeCompacted(ctx context.Context, c *appCluster, _ item) error {
	if !c.hasCompacted() {
		return nil
	}
	return eventually(ctx, func() error { return resizeTracked(ctx, c, item{key: "compacted"}) })
}

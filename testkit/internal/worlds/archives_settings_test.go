package worlds_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func (a *tieredWorld) wantRefusal(err error, reason string) {
	isRefused := err != nil && strings.Contains(err.Error(), reason)
	a.Require("archives: a setting is refused with its reason", isRefused, "got %v, want %q", err, reason)
}

func TestArchiveSettings(t *testing.T) {
	await.Long(t)
	tieredScenario(t, func(a *tieredWorld) {
		create := func(settings topic.Settings) error {
			settings["log.local_age"] = "1h"
			cfg := topic.Config{Partitions: 1, Settings: &settings}
			return a.anyNode().Running().Topics().Create(context.Background(), "refused", cfg)
		}
		change := func(c topic.SettingsChange) error {
			return a.anyNode().Running().Topics().Update(context.Background(), keptTopic, topic.Update{Settings: &c})
		}
		a.RunFor(3 * time.Second)
		a.wantRefusal(create(topic.Settings{}), "backup.to")
		a.start()
		a.wantRefusal(create(topic.Settings{"log.compact": "true"}), "it is compacted")
		a.wantRefusal(create(topic.Settings{"log.backup": "false"}), "log.backup=false")
		a.wantRefusal(change(topic.SettingsChange{Set: topic.Settings{"log.backup": "false"}}), "only in the archive")
		a.wantRefusal(change(topic.SettingsChange{Remove: []string{"log.local_age", "log.local_bytes"}}), "only in the archive")
		a.settle()
	})
}

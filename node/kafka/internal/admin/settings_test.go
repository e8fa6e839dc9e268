package admin

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
)

// An older leader would ignore the whole retention of a topic with a key that it doesn't know, so the cluster refuses those.
func TestTopicsAreCreatedAsBeforeDuringAnUpgrade(t *testing.T) {
	var configs []kmsg.CreateTopicsRequestTopicConfig
	for name, value := range map[string]string{
		"retention.ms": "3600000", "retention.bytes": "-1", "compression.type": "lz4", "cleanup.policy": "delete", "segment.ms": "5",
		"message.timestamp.type": "CreateTime", "min.insync.replicas": "2", "max.message.bytes": "2097152",
	} {
		configs = append(configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	want := map[string]string{"log.records": "true", "log.compression": "s2", "log.max_age": "1h0m0s", "max.message.bytes": "2097152"}
	if got, err := newSettings(configs, 3, inheritance{level: featurelevel.KafkaSettings - 1}); err != nil || !maps.Equal(got.Settings, want) {
		t.Errorf("got %v and error %v, want %v", got.Settings, err, want)
	}
}

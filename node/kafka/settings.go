package kafka

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// These keys are stored in a topic's settings.
const (
	maxAgeSetting      = "log.max_age"
	maxBytesSetting    = "log.max_bytes"
	compressionSetting = "log.compression"
	// maxBatchSetting has Kafka's name, because only this server reads it.
	maxBatchSetting = "max.message.bytes"
)

const (
	// defaultMaxBatch is Kafka's default for maxBatchSetting, and the most that a topic can have here.
	defaultMaxBatch = maxPlainBytes + lengthEnd
	// The log takes smaller limits for slips.
	minRetentionMillis, minRetentionBytes = 1000, 1 << 10
)

// configOf turns Kafka's settings into ours. It refuses those that it couldn't honour, and passes our own on as they are.
func configOf(configs []kmsg.CreateTopicsRequestTopicConfig) (topic.Config, error) {
	settings := topic.Settings{recordsSetting: "true", compressionSetting: "s2"}
	cfg := topic.Config{Settings: &settings}
	var timestamps string
	for _, c := range configs {
		if c.Value == nil { // the default
			continue
		}
		value := *c.Value
		number, notNumber := strconv.ParseInt(value, 10, 64)
		isAtLeast := func(least int64) bool { return notNumber == nil && number >= least }
		switch name := c.Name; {
		case strings.HasPrefix(name, "log."):
			settings[name] = value
		case value == "-1" && (name == "retention.ms" || name == "retention.bytes"), name == "cleanup.policy" && value == "delete":
		case name == "retention.ms" && isAtLeast(minRetentionMillis):
			if number <= int64(maxAge/time.Millisecond) {
				settings[maxAgeSetting] = (time.Duration(number) * time.Millisecond).String()
			}
		case name == "retention.bytes" && isAtLeast(minRetentionBytes):
			settings[maxBytesSetting] = value + "B"
		case name == "min.insync.replicas" && isAtLeast(1) && number < 1<<15:
			cfg.MinInSync = int(number)
		case name == maxBatchSetting && isAtLeast(0) && number <= defaultMaxBatch:
			settings[name] = value
		case name == "compression.type" && value == "uncompressed":
			settings[compressionSetting] = "none"
		case name == "compression.type" && slices.Contains([]string{"producer", "gzip", "snappy", "lz4", "zstd"}, value):
		case name == "unclean.leader.election.enable" && (value == "true" || value == "false"):
			cfg.UncleanElection = value == "true"
		case name == "message.timestamp.type":
			timestamps = value
		default:
			return cfg, refuse(kerr.InvalidConfig, "%.100s=%.100s isn't supported: %s", name, value, cmp.Or(hints[name], supportedSettings))
		}
	}
	if timestamps != "" && timestamps != timestampType(settings) {
		return cfg, refuse(kerr.InvalidConfig, "message.timestamp.type=%.100s isn't supported: it is CreateTime, or LogAppendTime with %s=false", timestamps, recordsSetting)
	}
	return cfg, nil
}

// maxAge is the longest retention that isn't taken for "for ever", which some tools write as the largest number.
const maxAge = 200 * 365 * 24 * time.Hour

const supportedSettings = "a topic takes retention.ms, retention.bytes, min.insync.replicas, compression.type, max.message.bytes and unclean.leader.election.enable"

var hints = map[string]string{
	"cleanup.policy":  "this server has no compaction",
	"retention.ms":    "want -1, or at least 1000",
	"retention.bytes": "want -1, or at least 1024",
	maxBatchSetting:   "want at most " + strconv.Itoa(defaultMaxBatch),
}

func timestampType(settings map[string]string) string {
	if settings[recordsSetting] == "true" {
		return "CreateTime"
	}
	return "LogAppendTime"
}

type config = kmsg.DescribeConfigsResponseResourceConfig

func configsOf(defaults, own map[string]string, source kmsg.ConfigSource) (configs []config) {
	all := maps.Clone(defaults)
	maps.Copy(all, own)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		c := config{Name: name, Value: new(all[name]), ReadOnly: true, Source: source}
		if _, isOwn := own[name]; !isOwn {
			c.IsDefault, c.Source = true, kmsg.ConfigSourceDefaultConfig
		}
		configs = append(configs, c)
	}
	return configs
}

// topicConfigs returns only Kafka's settings, so that a tool can create a topic like this one from them.
func topicConfigs(d topic.Description) []config {
	defaults := map[string]string{
		"cleanup.policy": "delete", "compression.type": "producer", "retention.ms": "-1", "retention.bytes": "-1",
		maxBatchSetting: strconv.Itoa(defaultMaxBatch), "unclean.leader.election.enable": "false", "message.timestamp.type": timestampType(d.Settings),
	}
	own := map[string]string{"min.insync.replicas": strconv.Itoa(d.MinInSync)}
	if age, err := spelling.Duration(d.Settings[maxAgeSetting]); err == nil && age > 0 {
		own["retention.ms"] = strconv.FormatInt(age.Milliseconds(), 10)
	}
	if size, err := spelling.Size(d.Settings[maxBytesSetting]); err == nil && size > 0 {
		own["retention.bytes"] = strconv.FormatInt(size, 10)
	}
	if d.Settings[compressionSetting] != "s2" {
		own["compression.type"] = "uncompressed"
	}
	if limit := d.Settings[maxBatchSetting]; limit != "" {
		own[maxBatchSetting] = limit
	}
	if d.UncleanElection {
		own["unclean.leader.election.enable"] = "true"
	}
	return configsOf(defaults, own, kmsg.ConfigSourceDynamicTopicConfig)
}

func brokerConfigs(createPartitions int) []config {
	return configsOf(
		map[string]string{"message.max.bytes": strconv.Itoa(defaultMaxBatch)},
		map[string]string{"auto.create.topics.enable": strconv.FormatBool(createPartitions > 0), "num.partitions": strconv.Itoa(max(createPartitions, 1))},
		kmsg.ConfigSourceStaticBrokerConfig)
}

// selectConfigs returns all of them if no name is given.
func selectConfigs(configs []config, names []string) []config {
	return slices.DeleteFunc(configs, func(c config) bool { return len(names) > 0 && !slices.Contains(names, c.Name) })
}

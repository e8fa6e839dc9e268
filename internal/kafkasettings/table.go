// Package kafkasettings knows the settings that a topic has in Kafka, and what each of them means here.
//
// Some have a twin among our own settings, as retention.ms has in log.max_age. The twin alone takes effect, so an
// operator can change it without knowing about Kafka. What a client has given is stored under [Prefix] if the setting has
// no twin, or if the twin can't tell it. Keys outside "log." are an app's free text, even if they have one of Kafka's names.
package kafkasettings

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
)

// These keys are stored in the metadata, so they never change.
const (
	// Prefix comes before Kafka's name of a setting.
	Prefix = "log.kafka."
	// MaxMessageBytes is the only setting that takes effect under Kafka's own name, because stored topics have it so.
	MaxMessageBytes = "max.message.bytes"

	maxAgeKey      = "log.max_age"
	maxBytesKey    = "log.max_bytes"
	compressionKey = "log.compression"
	recordsKey     = "log.records"
)

// The server for Kafka's clients reads these settings when it takes a batch.
const (
	TimestampType   = "message.timestamp.type"
	TimestampBefore = "message.timestamp.before.max.ms"
	TimestampAfter  = "message.timestamp.after.max.ms"

	// LogAppendTime is the value of TimestampType with which records get the leader's time.
	LogAppendTime = "LogAppendTime"
)

const (
	unlimited = "9223372036854775807"
	// maxRecordBytes is the most that a log stores in one event.
	maxRecordBytes = 1 << 20
)

// Setting is one of Kafka's settings of a topic. Unless it has a twin or is enforced, it is stored and does nothing.
type Setting struct {
	Name string
	// BrokerName is the broker's setting from which Kafka takes the default, or "".
	BrokerName string

	values values
	// standard is the default. If that depends on the topic, standardIn returns it instead.
	standard   string
	standardIn func(Topic) string
	twin       *twin
	// isEnforced means that the value under Prefix takes effect.
	isEnforced bool
	// refuse returns the reason if a valid value is a promise that no topic can keep, and refuseIn if this topic can't.
	refuse   func(value string) error
	refuseIn func(t Topic, value string) error
}

var (
	retentionMs    = &Setting{Name: "retention.ms", values: longs(-1), standard: "-1", twin: &maxAge}
	retentionBytes = &Setting{Name: "retention.bytes", BrokerName: "log.retention.bytes", values: longs(math.MinInt64), standard: "-1", twin: &maxBytes}
)

// All has the settings of Kafka 4.4.
var All = []*Setting{
	// These are honoured.
	retentionMs,
	retentionBytes,
	{Name: remoteStorage, values: booleans, standard: "false", twin: &tiering},
	{Name: localRetentionMs, BrokerName: "log." + localRetentionMs, values: longs(-2), standard: "-2", twin: &localAge},
	{Name: localRetentionBytes, BrokerName: "log." + localRetentionBytes, values: longs(-2), standard: "-2", twin: &localBytes},
	{Name: "min.insync.replicas", BrokerName: "min.insync.replicas", values: ints(1, math.MaxInt32), standardIn: defaultMinimum, twin: &minInSync, refuseIn: refuseMinimum},
	{Name: "unclean.leader.election.enable", BrokerName: "unclean.leader.election.enable", values: booleans, standard: "false", twin: &uncleanElection},
	{Name: "compression.type", BrokerName: "compression.type", values: oneOf("producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"), standardIn: standardCompression, twin: &compression},
	{Name: MaxMessageBytes, BrokerName: "message.max.bytes", values: ints(0, math.MaxInt32), standard: "1048588", twin: &maxBatch},
	{Name: TimestampType, BrokerName: "log.message.timestamp.type", values: oneOf("CreateTime", LogAppendTime), standardIn: standardTimestamps, isEnforced: true, refuseIn: refuseCreateTime},
	{Name: TimestampBefore, BrokerName: "log.message.timestamp.before.max.ms", values: longs(0), standard: unlimited, isEnforced: true},
	{Name: TimestampAfter, BrokerName: "log.message.timestamp.after.max.ms", values: longs(0), standard: unlimited, isEnforced: true},
	{Name: CleanupPolicy, BrokerName: "log.cleanup.policy", values: listOf(oneOf("delete", "compact")), standard: "delete", twin: &policy, refuse: refuseNoPolicy, refuseIn: refuseOtherPolicy},
	{Name: "min.compaction.lag.ms", BrokerName: "log.cleaner.min.compaction.lag.ms", values: longs(0), standard: "0", twin: cleanerTime(MinLagKey)},
	{Name: "max.compaction.lag.ms", BrokerName: "log.cleaner.max.compaction.lag.ms", values: longs(1), standard: unlimited, twin: cleanerTime(MaxLagKey)},
	{Name: "delete.retention.ms", BrokerName: "log.cleaner.delete.retention.ms", values: longs(0), standard: "86400000", twin: cleanerTime(KeepTombstonesKey)},

	// These only make the cleaner work on a compacted log sooner.
	{Name: "segment.bytes", BrokerName: "log.segment.bytes", values: ints(1<<20, math.MaxInt32), standard: "1073741824"},
	{Name: "segment.ms", values: longs(1), standard: "604800000"},
	{Name: "min.cleanable.dirty.ratio", BrokerName: "log.cleaner.min.cleanable.ratio", values: ratios, standard: "0.5"},

	// These take only the values that describe what a log does anyway.
	{Name: "max.decompressed.message.bytes", BrokerName: "max.decompressed.message.bytes", values: ints(1, math.MaxInt32-8), standard: "2147483639", refuse: refuseRecordLimit},

	// These have no meaning here.
	{Name: "compression.gzip.level", BrokerName: "compression.gzip.level", values: ints(1, 9).or("-1"), standard: "-1"},
	{Name: "compression.lz4.level", BrokerName: "compression.lz4.level", values: ints(1, 17), standard: "9"},
	{Name: "compression.zstd.level", BrokerName: "compression.zstd.level", values: ints(-1<<17, 22), standard: "3"},
	{Name: "errors.deadletterqueue.group.enable", values: booleans, standard: "false"},
	{Name: "file.delete.delay.ms", BrokerName: "log.segment.delete.delay.ms", values: longs(0), standard: "60000"},
	{Name: "flush.messages", BrokerName: "log.flush.interval.messages", values: longs(1), standard: unlimited},
	{Name: "flush.ms", values: longs(0), standard: unlimited},
	{Name: "follower.replication.throttled.replicas", values: listOf(replicas).or("*")},
	{Name: "index.interval.bytes", BrokerName: "log.index.interval.bytes", values: ints(0, math.MaxInt32), standard: "4096"},
	{Name: "leader.replication.throttled.replicas", values: listOf(replicas).or("*")},
	{Name: "preallocate", BrokerName: "log.preallocate", values: booleans, standard: "false"},
	{Name: "remote.copy.lag.bytes", BrokerName: "log.remote.copy.lag.bytes", values: longs(-1), standard: "-1"},
	{Name: "remote.copy.lag.ms", BrokerName: "log.remote.copy.lag.ms", values: longs(-1), standard: "0"},
	{Name: "remote.log.copy.disable", values: booleans, standard: "false"},
	{Name: "remote.log.delete.on.disable", values: booleans, standard: "false"},
	{Name: "segment.index.bytes", BrokerName: "log.index.size.max.bytes", values: ints(4, math.MaxInt32), standard: "10485760"},
	{Name: "segment.jitter.ms", values: longs(0), standard: "0"},
}

// Named returns the setting with one of Kafka's names, or nil.
func Named(name string) *Setting {
	if i := slices.IndexFunc(All, func(s *Setting) bool { return s.Name == name }); i >= 0 {
		return All[i]
	}
	return nil
}

// StoredAt returns the setting for a key that begins with [Prefix], or nil.
func StoredAt(key string) *Setting {
	if name, ok := strings.CutPrefix(key, Prefix); ok {
		return Named(name)
	}
	return nil
}

func (s *Setting) key() string { return Prefix + s.Name }

// Type returns the type of the setting's values.
func (s *Setting) Type() Type { return s.values.of }

// Ours names what an operator changes to get the setting's effect. It returns "" for a setting that changes nothing.
func (s *Setting) Ours() string {
	switch {
	case s.twin != nil:
		return s.twin.name
	case s.isEnforced:
		return s.key()
	}
	return ""
}

// Parse returns a value as Kafka would spell it, or says why no topic can have it.
func (s *Setting) Parse(text string) (string, error) {
	value, ok := s.values.parse(strings.TrimSpace(text))
	switch {
	case !ok:
		return "", errors.New("want " + s.values.wanted)
	case s.refuse != nil:
		return value, s.refuse(value)
	}
	return value, nil
}

func refuseRecordLimit(value string) error {
	if number(value) < maxRecordBytes {
		return errors.New("want at least " + strconv.Itoa(maxRecordBytes) + ", which is the log's own limit, or use " + MaxMessageBytes)
	}
	return nil
}

func standardTimestamps(t Topic) string {
	if t.Settings[recordsKey] == "true" {
		return "CreateTime"
	}
	return LogAppendTime
}

func refuseCreateTime(t Topic, value string) error {
	if value != LogAppendTime && standardTimestamps(t) == LogAppendTime {
		return errors.New("the topic stores only the leader's time, because it lacks " + recordsKey + "=true")
	}
	return nil
}

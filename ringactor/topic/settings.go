package topic

import (
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Settings is a small map that is created and deleted with its topic, and that reaches the topic's replicas through
// [Replica.Settings]. Whoever may describe the topic can read it, so it is no place for secrets.
//
// A topic has at most 32 settings, with 4 KiB of keys and values in all. A key has 1 to 128 of a-z, A-Z, 0-9, dot,
// underscore and dash. A value has up to 1 KiB of UTF-8 without control characters.
//
// Keys that begin with "log." belong to the library, which refuses bad values and keys that it doesn't know:
//
//	log.max_age    how long a replicated log keeps its events, such as 90s, 12h or 7d; at least 1s
//	log.max_bytes  how much it keeps of each partition, such as 500MiB or 10GB; at least 1KiB
//	log.records    true if each event has a key, headers and its producer's time; fixed when the topic is created
//	log.key_hash   murmur2 or xxh64, with which Go's producers find the partition of a key; also fixed
//	log.compact    true if only the last record of each key is kept; also fixed, see docs/cluster/compaction.md
//	               (such a topic takes a retention only with log.compact.delete=true)
//
// All other keys are the app's.
type Settings map[string]string

// SettingsChange changes some of a topic's [Settings], and keeps the others. A key can't be in both fields.
type SettingsChange struct {
	// Set has the keys to add or replace.
	Set map[string]string
	// Remove lists the keys to remove. It is no error if the topic lacks one.
	Remove []string
}

func (s *Settings) request() (list []*partition.Setting) {
	if s == nil {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(*s)) {
		list = append(list, &partition.Setting{Key: key, Value: (*s)[key]})
	}
	return list
}

func (c *SettingsChange) isEmpty() bool { return c == nil || len(c.Set)+len(c.Remove) == 0 }

func (c *SettingsChange) addTo(command *metadata.UpdateTopicConfig) {
	for _, key := range slices.Sorted(maps.Keys(c.Set)) {
		command.SetSettings = append(command.SetSettings, &metadata.TopicSetting{Key: key, Value: c.Set[key]})
	}
	command.RemoveSettings = slices.Clone(c.Remove)
}

package metadata

import (
	"strings"
	"time"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// Limits of the metadata. All replicas must have the same, so changing one requires a new feature level.
const (
	maxTopicName       = 249
	MaxTopics          = 100_000
	MaxPartitions      = 100_000   // of one topic
	MaxPartitionsTotal = 2_000_000 // of all topics
	// MaxReplicationFactor is the highest number of replicas of one partition.
	MaxReplicationFactor = placement.MaxReplicationFactor
	// PartitionsPerCommand is how many partitions a DeleteTopic removes, and how many the partition manager creates with one command. Larger topics take several commands, so
	// that none blocks a replica for long.
	PartitionsPerCommand = 2_000
	MaxNodes             = 10_000
	maxNodeWeight        = placement.MaxWeight
	maxText              = 255 // bytes of a name, an address, a zone or a kind
	MaxConfigKey         = 256 // bytes
	MaxConfigValue       = 64 << 10
	MaxConfigKeys        = 100_000
	MaxBatch             = 10_000 // commands
	MaxPage              = 1_000  // records in one answer to a list
	TopicIDSize          = 16     // bytes

	MaxTopicSettings     = 32      // of one topic
	maxTopicSettingKey   = 128     // bytes
	MaxTopicSettingValue = 1 << 10 // bytes
	maxTopicSettingBytes = 4 << 10 // of all keys and values of one topic

	MaxKindName            = 64    // bytes; the name of a partition's group is that of the kind and two numbers
	MaxKinds               = 1_000 // of apps; the runtime may have as many of its own
	MaxAllKinds            = 2 * MaxKinds
	MaxKindPartitions      = 1_024    // of one kind
	MaxKindPartitionsTotal = 100_000  // of all kinds
	MaxNodeKinds           = 64       // that a node runs below LevelManyKinds
	maxAcceptedTypes       = 64 << 10 // bytes of one kind

	maxTxnParts   = 128       // conditions of a transaction, and operations
	MaxTxnBytes   = 512 << 10 // of its keys and values
	MinLeaseTTL   = time.Second
	MaxLeaseTTL   = 24 * time.Hour
	MaxLeases     = 100_000
	MaxKeptLeases = 1_000   // in one KeepLeases
	MaxHolders    = 1_000   // of one lock
	maxLockClaims = 10_000  // holders and waiters of one lock
	maxClaims     = 100_000 // of all locks
	maxClaimValue = 1 << 10 // bytes
	// maxTokenFloor leaves 2⁴⁸ tokens that every reader of JSON can represent.
	maxTokenFloor = 1<<53 - 1<<48
)

// ValidTopicName returns an error unless a name is valid for a topic: 1 to 249 of a-z, A-Z, 0-9, dot, underscore and dash, but not "." or "..".
func ValidTopicName(topic string) error {
	if len(topic) == 0 || len(topic) > maxTopicName {
		return refuse(ReasonInvalid, "topic name has %d bytes, want 1 to %d", len(topic), maxTopicName)
	}
	if topic == "." || topic == ".." {
		return refuse(ReasonInvalid, "topic name %q is reserved, choose another", topic)
	}
	return checkCharacters("topic", topic, ".")
}

// ValidKindName returns an error unless a name is valid for a kind: 1 to 64 of a-z, A-Z, 0-9, underscore and dash.
func ValidKindName(kind string) error {
	if len(kind) == 0 || len(kind) > MaxKindName {
		return refuse(ReasonInvalid, "kind name has %d bytes, want 1 to %d", len(kind), MaxKindName)
	}
	return checkCharacters("kind", kind, "")
}

// IsRuntimeKind reports whether a name is one of those that the runtime gives its own kinds.
func IsRuntimeKind(kind string) bool { return strings.HasPrefix(kind, "rivven-") }

// checkCharacters refuses a name with other characters than letters, digits, underscore, dash and those of more.
func checkCharacters(what, name, more string) error {
	for i := range len(name) {
		switch c := name[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '_', c == '-', strings.IndexByte(more, c) >= 0:
		default:
			return refuse(ReasonInvalid, "%s name has byte %#02x at %d, want a-z A-Z 0-9 %s _ -", what, c, i, more)
		}
	}
	return nil
}

// ValidConfigKey returns an error unless a configuration key is valid: 1 to 256 bytes of UTF-8 without control characters.
func ValidConfigKey(key string) error {
	if len(key) == 0 || len(key) > MaxConfigKey {
		return refuse(ReasonInvalid, "config key has %d bytes, want 1 to %d", len(key), MaxConfigKey)
	}
	return checkPrintable("config key", key)
}

func checkText(what, text string, required bool) error {
	if len(text) > maxText || required && text == "" {
		return refuse(ReasonInvalid, "%s has %d bytes, want at most %d", what, len(text), maxText)
	}
	return checkPrintable(what, text)
}

func checkPrintable(what, text string) error {
	if !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return refuse(ReasonInvalid, "%s %q has control characters or invalid UTF-8", what, text)
	}
	return nil
}

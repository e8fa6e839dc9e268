package kafkasettings

import (
	"fmt"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
)

// A twin is the setting of ours that does the work for one of Kafka's. Its functions use Kafka's values, and "" for the default.
type twin struct {
	name  string
	read  func(Topic) string
	write func(c *Change, value string)
	// staysStored keeps a client's value under Prefix, because read depends on it.
	staysStored bool
}

const (
	// A log takes no smaller limits. Clients may ask for less, as they do to empty a topic, since Kafka too deletes only later.
	leastMillis, leastBytes = 1000, 1 << 10
	// longestAge is the longest retention that isn't taken for "for ever", which some tools write as the largest number.
	longestAge = 200 * 365 * 24 * time.Hour
	// largestSize is the same for sizes.
	largestSize = 1 << 62
)

// As in Kafka, a topic with the policy compact stores the retention that a client gives, and ignores it.
var maxAge = twin{
	name: maxAgeKey,
	read: func(t Topic) string {
		age, err := spelling.Duration(t.Settings[maxAgeKey])
		return textIf(err == nil && age > 0, age.Milliseconds())
	},
	write: func(c *Change, value string) {
		if millis := number(value); value == "" || !c.Deletes() || millis < 0 || millis > longestAge.Milliseconds() {
			c.Remove(maxAgeKey)
		} else {
			c.Put(maxAgeKey, (time.Duration(max(millis, leastMillis)) * time.Millisecond).String())
		}
	},
}

var maxBytes = twin{
	name: maxBytesKey,
	read: func(t Topic) string {
		size, err := spelling.Size(t.Settings[maxBytesKey])
		return textIf(err == nil && size > 0, size)
	},
	write: func(c *Change, value string) {
		if size := number(value); value == "" || !c.Deletes() || size < 0 || size > largestSize {
			c.Remove(maxBytesKey)
		} else {
			c.Put(maxBytesKey, fmt.Sprintf("%dB", max(size, leastBytes)))
		}
	},
}

var minInSync = twin{
	name: "the topic's minimum in sync (--min-in-sync)",
	read: func(t Topic) string { return textIf(strconv.Itoa(t.MinInSync) != defaultMinimum(t), t.MinInSync) },
	write: func(c *Change, value string) {
		c.MinInSyncFollows = value == ""
		c.MinInSync = int(number(value))
		if c.MinInSyncFollows {
			c.MinInSync = c.ReplicationFactor/2 + 1
		}
		c.SetsMinInSync = true
	},
}

func defaultMinimum(t Topic) string {
	if t.MinInSyncFollows {
		return strconv.Itoa(t.MinInSync)
	}
	return strconv.Itoa(t.ReplicationFactor/2 + 1)
}

func refuseMinimum(t Topic, value string) error {
	if number(value) > int64(t.ReplicationFactor) {
		return fmt.Errorf("want at most the replication factor, which is %d", t.ReplicationFactor)
	}
	return nil
}

var uncleanElection = twin{
	name: "the topic's rule for elections (--unclean-election)",
	read: func(t Topic) string { return textIf(t.UncleanElection, "true") },
	write: func(c *Change, value string) {
		c.UncleanElection = value == "true"
		c.SetsUncleanElection = true
	},
}

// asProduced is the value, both Kafka's and ours, with which consumers get the batches of producers.
const asProduced = "producer"

// compression leaves a topic with s2 as it is unless a client names a codec. Its consumers have never needed one, and some
// tools send back the default that they were shown.
var compression = twin{
	name: compressionKey,
	read: func(t Topic) string { return textIf(t.Settings[compressionKey] == "none", "uncompressed") },
	write: func(c *Change, value string) {
		if value == "uncompressed" {
			c.Put(compressionKey, "none")
		} else if c.Settings[compressionKey] != "s2" || value != "" && value != asProduced {
			c.Put(compressionKey, asProduced)
		}
	},
}

// Batches reports whether the topic keeps the batches of Kafka's clients, and if so returns its compression.type.
func (t Topic) Batches() (areKept bool, codec string) {
	if t.Settings[compressionKey] != asProduced || t.Settings[recordsKey] != "true" {
		return false, ""
	}
	codec, _ = t.Get(Named("compression.type"))
	return true, codec
}

// standardCompression differs for topics that weren't created through the protocol, because logs don't compress by default.
func standardCompression(t Topic) string {
	if t.Settings[compressionKey] == "" {
		return "uncompressed"
	}
	return asProduced
}

var maxBatch = twin{
	name: MaxMessageBytes,
	read: func(t Topic) string {
		limit, err := strconv.Atoi(t.Settings[MaxMessageBytes])
		return textIf(err == nil, limit)
	},
	write: func(c *Change, value string) {
		if value == "" {
			c.Remove(MaxMessageBytes)
		} else {
			c.Put(MaxMessageBytes, value)
		}
	},
}

func textIf(isSet bool, value any) string {
	if !isSet {
		return ""
	}
	return fmt.Sprint(value)
}

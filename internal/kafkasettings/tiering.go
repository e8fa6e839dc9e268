package kafkasettings

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
)

// Our own keys for tiered storage are stored in the metadata, so they never change.
const (
	LocalAgeKey   = "log.local_age"
	LocalBytesKey = "log.local_bytes"
)

const (
	remoteStorage       = "remote.storage.enable"
	localRetentionMs    = "local.retention.ms"
	localRetentionBytes = "local.retention.bytes"
)

// Kafka has a switch and two limits (KIP-405), and we have only the limits. As in Kafka, a client's limits take effect
// only together with the switch, in whichever order it gives them:
//
//	                                 stored
//	local.retention.ms=60000         log.kafka.local.retention.ms=60000
//	remote.storage.enable=true       log.local_age=1m0s, and both of Kafka's settings
//
// The switch alone keeps all of the retention on the disks, as Kafka's default of -2 does, so nothing is uploaded.

// HasLocalLimit reports whether the topic's old records move to the archive.
func (t Topic) HasLocalLimit() bool {
	return t.Settings[LocalAgeKey] != "" || t.Settings[LocalBytesKey] != ""
}

// IsTiered reports whether a client or an operator has asked for tiered storage.
func (t Topic) IsTiered() bool {
	return t.HasLocalLimit() || t.Settings[Prefix+remoteStorage] == "true"
}

var tiering = twin{
	name: LocalAgeKey + " or " + LocalBytesKey,
	read: func(t Topic) string { return textIf(t.IsTiered(), "true") },
	write: func(c *Change, value string) {
		if value != "true" {
			c.Remove(LocalAgeKey)
			c.Remove(LocalBytesKey)
			return
		}
		if c.HasLocalLimit() {
			return
		}
		if given, ok := c.Settings[Prefix+localRetentionMs]; ok {
			localAge.write(c, given)
		}
		if given, ok := c.Settings[Prefix+localRetentionBytes]; ok {
			localBytes.write(c, given)
		}
	},
	staysStored: true,
}

var localAge = twin{
	name: LocalAgeKey,
	read: func(t Topic) string {
		age, err := spelling.Duration(t.Settings[LocalAgeKey])
		return textIf(err == nil && age > 0, age.Milliseconds())
	},
	write: func(c *Change, value string) {
		if millis := number(value); value == "" || !c.IsTiered() || millis < 0 || millis > longestAge.Milliseconds() {
			c.removeLocalLimit(LocalAgeKey)
		} else {
			c.Put(LocalAgeKey, (time.Duration(max(millis, leastMillis)) * time.Millisecond).String())
		}
	},
}

var localBytes = twin{
	name: LocalBytesKey,
	read: func(t Topic) string {
		size, err := spelling.Size(t.Settings[LocalBytesKey])
		return textIf(err == nil && size > 0, size)
	},
	write: func(c *Change, value string) {
		if size := number(value); value == "" || !c.IsTiered() || size < 0 || size > largestSize {
			c.removeLocalLimit(LocalBytesKey)
		} else {
			c.Put(LocalBytesKey, fmt.Sprintf("%dB", max(size, leastBytes)))
		}
	},
}

// removeLocalLimit leaves the switch on, also if only that limit has stood for it.
func (c *Change) removeLocalLimit(key string) {
	wasTiered := c.IsTiered()
	c.Remove(key)
	if wasTiered && !c.IsTiered() {
		c.Put(Prefix+remoteStorage, "true")
	}
}

package kafka

import (
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
)

const (
	// recordsSetting gives a topic's events keys, headers and the producer's time.
	recordsSetting = "log.records"
	// maxUnpackedSetting limits a record of a compressed batch.
	maxUnpackedSetting = "max.decompressed.message.bytes"
)

// recordRules is what a topic's settings demand of new records.
type recordRules struct {
	// hasRecords means that its events have keys, headers and the producer's time.
	hasRecords bool
	times      timeRules
	// maxUnpackedRecord is the value of maxUnpackedSetting, or 0.
	maxUnpackedRecord int
	// needsKeys is also true with the policy compact,delete, which has no cleaner.
	isCompacted, needsKeys bool
}

// rulesOf reads the rules from a topic's settings.
func rulesOf(t kafkasettings.Topic) recordRules {
	maxUnpacked, _ := strconv.Atoi(strings.TrimSpace(t.Settings[kafkasettings.Prefix+maxUnpackedSetting])) // 0 if it isn't set
	return recordRules{
		hasRecords:        t.Settings[recordsSetting] == "true",
		times:             timeRulesOf(t.Settings),
		maxUnpackedRecord: maxUnpacked,
		isCompacted:       t.IsCompacted(),
		needsKeys:         t.NeedsKeys(),
	}
}

// timeRules is what a topic's settings say about the timestamps of new records. The zero value takes them as they are.
type timeRules struct {
	usesAppendTime bool
	// maxBefore and maxAfter are the milliseconds by which a timestamp may differ from this node's clock, or nil.
	maxBefore, maxAfter *int64
}

func timeRulesOf(settings map[string]string) timeRules {
	given := func(name string) string { return strings.TrimSpace(settings[kafkasettings.Prefix+name]) }
	limit := func(name string) *int64 {
		if millis, err := strconv.ParseInt(given(name), 10, 64); err == nil {
			return &millis
		}
		return nil
	}
	return timeRules{
		usesAppendTime: given(kafkasettings.TimestampType) == kafkasettings.LogAppendTime,
		maxBefore:      limit(kafkasettings.TimestampBefore),
		maxAfter:       limit(kafkasettings.TimestampAfter),
	}
}

// check judges a producer's time. As in Kafka, a later change of the settings leaves stored records alone.
func (rules timeRules) check(millis, now int64) error {
	switch {
	case rules.usesAppendTime, millis == noTimestamp:
	case rules.maxBefore != nil && millis < now-*rules.maxBefore:
		return refuse(kerr.InvalidTimestamp, "the timestamp %d is earlier than %s allows", millis, kafkasettings.TimestampBefore)
	case rules.maxAfter != nil && millis > now && millis-now > *rules.maxAfter:
		return refuse(kerr.InvalidTimestamp, "the timestamp %d is later than %s allows", millis, kafkasettings.TimestampAfter)
	}
	return nil
}

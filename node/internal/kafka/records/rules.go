package records

import (
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
)

const (
	// RecordsSetting gives a topic's events keys, headers and the producer's time.
	RecordsSetting = "log.records"
	// maxUnpackedSetting limits a record of a compressed batch.
	maxUnpackedSetting = "max.decompressed.message.bytes"
)

// Rules is what a topic's settings demand of new records.
type Rules struct {
	// HasRecords means that its events have keys, headers and the producer's time.
	HasRecords bool
	Times      TimeRules
	// maxUnpackedRecord is the value of maxUnpackedSetting, or 0.
	maxUnpackedRecord int
	// needsKeys is also true with the policy compact,delete, which has no cleaner.
	IsCompacted, needsKeys bool
}

// RulesOf reads the rules from a topic's settings.
func RulesOf(t kafkasettings.Topic) Rules {
	maxUnpacked, _ := strconv.Atoi(strings.TrimSpace(t.Settings[kafkasettings.Prefix+maxUnpackedSetting])) // 0 if it isn't set
	return Rules{
		HasRecords:        t.Settings[RecordsSetting] == "true",
		Times:             timeRulesOf(t.Settings),
		maxUnpackedRecord: maxUnpacked,
		IsCompacted:       t.IsCompacted(),
		needsKeys:         t.NeedsKeys(),
	}
}

// TimeRules is what a topic's settings say about the timestamps of new records. The zero value takes them as they are.
type TimeRules struct {
	UsesAppendTime bool
	// maxBefore and maxAfter are the milliseconds by which a timestamp may differ from this node's clock, or nil.
	maxBefore, maxAfter *int64
}

func timeRulesOf(settings map[string]string) TimeRules {
	given := func(name string) string { return strings.TrimSpace(settings[kafkasettings.Prefix+name]) }
	limit := func(name string) *int64 {
		if millis, err := strconv.ParseInt(given(name), 10, 64); err == nil {
			return &millis
		}
		return nil
	}
	return TimeRules{
		UsesAppendTime: given(kafkasettings.TimestampType) == kafkasettings.LogAppendTime,
		maxBefore:      limit(kafkasettings.TimestampBefore),
		maxAfter:       limit(kafkasettings.TimestampAfter),
	}
}

// check judges a producer's time. As in Kafka, a later change of the settings leaves stored records alone.
func (rules TimeRules) check(millis, now int64) error {
	switch {
	case rules.UsesAppendTime, millis == NoTimestamp:
	case rules.maxBefore != nil && millis < now-*rules.maxBefore:
		return errcode.Refuse(kerr.InvalidTimestamp, "the timestamp %d is earlier than %s allows", millis, kafkasettings.TimestampBefore)
	case rules.maxAfter != nil && millis > now && millis-now > *rules.maxAfter:
		return errcode.Refuse(kerr.InvalidTimestamp, "the timestamp %d is later than %s allows", millis, kafkasettings.TimestampAfter)
	}
	return nil
}

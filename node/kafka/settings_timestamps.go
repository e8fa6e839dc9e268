package kafka

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// appendTimeTimeout is how long the answer for stored batches waits for their times.
const appendTimeTimeout = time.Second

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

// addAppendTimes tells a producer the times that consumers will see. An append doesn't return its time, so this reads it
// from the log, which is also right for a repeated batch. If that fails, the batch is still acknowledged, without a time.
func (p *production) addAppendTimes() {
	var jobs []func()
	for _, r := range p.receipts {
		if r.wantsTime && r.append.err == nil {
			deadline := time.Now().Add(appendTimeTimeout)
			jobs = append(jobs, func() { r.answer.LogAppendTime = p.readAppendTime(r.append, deadline) })
		}
	}
	if len(jobs) > 0 {
		p.runAll(jobs)
	}
}

func (p *production) readAppendTime(a *appending, deadline time.Time) int64 {
	ctx, cancel := context.WithDeadline(p.ctx, deadline)
	defer cancel()
	select {
	case p.readers <- struct{}{}:
		defer func() { <-p.readers }()
	case <-ctx.Done():
		return noTimestamp
	}
	found, err := p.logs.Fetch(ctx, a.key.Topic, a.key.Partition, topiclog.Cursor{TopicID: a.key.TopicID, Offset: a.offset}, 1, 0)
	if err != nil || len(found.Events) == 0 {
		return noTimestamp
	}
	return found.Events[0].Time.UnixMilli()
}

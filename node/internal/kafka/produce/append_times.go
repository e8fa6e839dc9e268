package produce

import (
	"context"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// appendTimeTimeout is how long the answer for stored batches waits for their times.
const appendTimeTimeout = time.Second

// addAppendTimes tells a producer the times that consumers will see. An append doesn't return its time, so this reads it
// from the log, which is also right for a repeated batch. If that fails, the batch is still acknowledged, without a time.
func (p *produceRequest) addAppendTimes() {
	var jobs []func()
	for _, r := range p.receipts {
		if r.wantsTime && r.append.err == nil {
			deadline := time.Now().Add(appendTimeTimeout)
			jobs = append(jobs, func() { r.answer.LogAppendTime = p.readAppendTime(r.append, deadline) })
		}
	}
	if len(jobs) > 0 {
		p.RunAll(jobs)
	}
}

func (p *produceRequest) readAppendTime(a *pendingAppend, deadline time.Time) int64 {
	ctx, cancel := context.WithDeadline(p.Ctx, deadline)
	defer cancel()
	if p.Readers.Take(ctx) != nil {
		return records.NoTimestamp
	}
	defer p.Readers.Release()
	found, err := a.readStored(ctx, p.Logs, topiclog.Cursor{TopicID: a.key.TopicID, Offset: a.offset}, 1)
	if err != nil || len(found.Events) == 0 {
		return records.NoTimestamp
	}
	return found.Events[0].Time.UnixMilli()
}

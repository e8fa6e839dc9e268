package logwatch

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/internal/status/logstatus"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// cleanerStalled proposes nothing that deletes, because any record of a compacted log may be the last of its key.
func (f facts) cleanerStalled() actors.Problem {
	p := actors.Problem{Cause: finding.CleanerStalled.Cause}
	if r, others := f.first(func(r *logstatus.Replica) bool { return r.Cleaning.NeededBytes > 0 }); r != nil {
		p.Message = fmt.Sprintf("%s/%d can't be cleaned%s, because node %d needs %s of room for a copy of the records that stay",
			r.Topic, r.Partition, others, r.Cleaning.NeededOn, plural.Bytes(r.Cleaning.NeededBytes))
		p.NextStep = `enlarge that disk, or move replicas away from it with "rivven-node topics reassign"; the cleaner then goes on by itself`
	} else if r, others := f.first(func(r *logstatus.Replica) bool { return r.Cleaning.Stalled != "" }); r != nil {
		p.Message = fmt.Sprintf("%s/%d can't be cleaned%s, and keeps its old records: %s", r.Topic, r.Partition, others, r.Cleaning.Stalled)
		p.NextStep = fmt.Sprintf(`repair what the error names, or try another leader with "rivven-node topics elect %s %d --node NODE"`, r.Topic, r.Partition)
	}
	return p
}

// incomplete is the case of lost events in which no copy has a gap.
func (f facts) incomplete() actors.Problem {
	p := actors.Problem{Cause: finding.TopicEventsLost.Cause}
	if r, others := f.first(func(r *logstatus.Replica) bool { return r.Cleaning.IsIncomplete }); r != nil {
		p.Message = fmt.Sprintf("%s/%d has gone on with a copy that lacks some of its older keys, so readers get an error there%s", r.Topic, r.Partition, others)
		p.NextStep = fmt.Sprintf(`restore the log from a backup, or else give those keys up with "rivven-node topics accept-loss %s %d"`, r.Topic, r.Partition)
	}
	return p
}

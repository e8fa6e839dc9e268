package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/segments"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

var (
	// tablePauses are short, because appends may be waiting.
	tablePauses   = backoff.Policy{Min: 50 * time.Millisecond, Max: 2 * time.Second}
	errSearchOnly = errors.New("the log is older than its table of writers, or all copies of that table were lost, so only recent repeats of those writers are recognized")
)

// tableRepair is the part of a replica that fetches the table of writers from the others, if its own table has missed
// batches that it can no longer read. Without it, this replica would store their repeats again when it leads.
type tableRepair struct {
	r *replica
	// heard lists the nodes whose tables have been compared with this one.
	heard   []uint64
	inquiry inquiry
	// comparison is the job for a table that has arrived, or nil.
	comparison     *job
	attempts       int
	pause, retryAt time.Duration
}

// onStatus is called after each job.
func (t *tableRepair) onStatus(before segments.WritersStatus) {
	r, now := t.r, t.r.disk.Writers
	if storage.Compare(now.Unseen, before.Unseen) > 0 {
		t.heard = nil
		t.pause = 0
	}
	if now.Damage != nil {
		r.node.warn("a log's table of writers is rebuilt", r.Key().String(), now.Damage)
	}
	r.node.countWriters(before.Count, now.Count)
}

func (t *tableRepair) stop(ctx actor.Context) {
	t.inquiry.cancel(ctx, t.r)
	before := t.r.disk.Writers
	t.r.disk.Writers = segments.WritersStatus{}
	t.onStatus(before)
}

func (t *tableRepair) unheard(nodes []uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(nodes), func(node uint64) bool {
		return node == t.r.Host().Node || slices.Contains(t.heard, node)
	})
}

// isPending reports whether an in-sync replica may know writers that this one doesn't.
func (t *tableRepair) isPending() bool {
	if !t.r.disk.Writers.NeedsRepair {
		return false
	}
	_, p := t.r.partitionMetadata()
	return len(t.unheard(p.GetIsr())) > 0
}

func (t *tableRepair) nextJob(ctx actor.Context) *job {
	r := t.r
	if j := t.comparison; j != nil {
		t.comparison = nil
		return j
	}
	if !r.disk.Writers.NeedsRepair || r.role == nil || t.inquiry.request != nil || r.env.Boot() < t.retryAt {
		return nil
	}
	_, p := r.partitionMetadata()
	if nodes := t.unheard(p.GetIsr()); len(nodes) > 0 {
		t.attempts++
		t.ask(ctx, nodes[t.attempts%len(nodes)])
	} else if p != nil && len(t.unheard(p.Replicas)) == 0 {
		return t.giveUp()
	}
	return nil
}

func (t *tableRepair) ask(ctx actor.Context, node uint64) {
	r := t.r
	t.inquiry.send(ctx, r, node, &logpb.Mend{WritersAt: logpb.MarkOf(r.disk.end)}, func(answer *logpb.Answer) {
		if answer.GetPatch() == nil { // an own storage answers without a patch
			t.conclude(node, answer != nil)
			return
		}
		fits := false
		t.comparison = r.mending.job(&r.node.writing, func(actor.Context) { t.conclude(node, fits) }, func(ctx context.Context, log segments.Log) (err error) {
			fits, err = log.ImportWriters(ctx, answer.Patch.Writers)
			return err
		})
	})
}

func (t *tableRepair) conclude(node uint64, wasHeard bool) {
	if wasHeard {
		t.heard = append(t.heard, node)
		return
	}
	t.pause = tablePauses.After(t.pause)
	t.retryAt = t.r.env.Boot() + t.pause
}

// giveUp leaves the unseen batches to the leader's search.
func (t *tableRepair) giveUp() *job {
	r := t.r
	r.node.warn("no replica knows the earlier writers of a log", r.Key().Topic, errSearchOnly)
	return r.mending.job(&r.node.writing, nil, func(_ context.Context, log segments.Log) error {
		log.GiveUpWriters()
		return nil
	})
}

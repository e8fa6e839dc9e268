package replica

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/segments"
)

// maxLinger is how long trimmed events may stay in a log's files.
const maxLinger = 5 * time.Minute

// lingering is the part of a replica that removes trimmed events from the files if no larger trim has done so in time.
type lingering struct {
	r *replica
	// removeAt is 0 while nothing lingers.
	removeAt time.Duration
}

func (g *lingering) onStatus() {
	switch r := g.r; {
	case !r.disk.Lingers:
		g.removeAt = 0
	case g.removeAt == 0:
		// The partitions of a topic are trimmed together, but shouldn't all sync their files at once.
		spread := time.Duration(r.Key().Partition%100+10) * (maxLinger / 200)
		g.removeAt = r.env.Boot() + maxLinger - spread
	}
}

func (g *lingering) nextJob(actor.Context) *job {
	if g.removeAt == 0 || g.r.env.Boot() < g.removeAt {
		return nil
	}
	g.removeAt = 0
	return &job{pool: &g.r.node.writing, work: func(ctx context.Context, log packedLog) error {
		return log.(segments.Log).RemoveLingering(ctx)
	}}
}

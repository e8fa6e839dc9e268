package cleaner

import (
	"context"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/compacted"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// A shorter rest than minRest isn't worth a timer. A step that took longer than maxRest has waited rather than worked.
const minRest, maxRest = time.Millisecond, 100 * time.Millisecond

var errDeposed = errors.New("the log has another leader")

// paced is a turn's way to its log. It leaves time for other work, and fails once another leader answers.
type paced struct {
	compacted.Stored
	turn     *turn
	system   *actor.ActorSystem
	restedAt time.Duration
	written  int64
}

// rest pauses for as long as the last step has taken. It doesn't once producers have made the log a sixteenth larger than
// the size at which it was due, because the disk would fill if they could outrun the cleaner.
func (p *paced) rest(ctx context.Context) (err error) {
	t := p.turn
	worked := t.env.Boot() - p.restedAt
	if worked < minRest {
		return nil
	}
	if f := t.term.latest(); !t.isSurveyed || f.Bytes-p.written < t.dueBytes(f)/16*17 {
		err = live.Sleep(ctx, p.system, min(worked, maxRest))
	}
	p.restedAt = t.env.Boot()
	return err
}

func (p *paced) check(a compacted.Answer, err error) (compacted.Answer, error) {
	if err == nil && a.Epoch != p.turn.term.Epoch {
		err = errDeposed
	}
	return a, err
}

// Read implements [compacted.Stored].
func (p *paced) Read(ctx context.Context, q compacted.Query) (compacted.Answer, error) {
	if err := p.rest(ctx); err != nil {
		return compacted.Answer{}, err
	}
	a, err := p.check(p.Stored.Read(ctx, q))
	for _, b := range a.GetBatches() {
		p.turn.meters.read.Add(uint64(len(b.Events)))
	}
	return a, err
}

// Ask implements [compacted.Stored].
func (p *paced) Ask(ctx context.Context, request func() *logpb.Request) (compacted.Answer, error) {
	return p.check(p.Stored.Ask(ctx, request))
}

// Append implements [compacted.Stored].
func (p *paced) Append(ctx context.Context, event []byte) (uint64, error) {
	if err := p.rest(ctx); err != nil {
		return 0, err
	}
	p.written += int64(len(event))
	p.turn.meters.written.Add(uint64(len(event)))
	return p.Stored.Append(ctx, event)
}

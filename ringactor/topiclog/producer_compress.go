package topiclog

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// A producer compresses up to maxCompressing batches outside of its actor. The actor itself compresses any further ones, and
// those below minCompressedAside, which aren't worth a goroutine.
const maxCompressing, minCompressedAside = 8, 16 << 10

// compression is a batch that is compressed outside of the producer's actor, which would otherwise limit the producer to
// one processor. The result is kept apart from the batch, because the actor may fail that meanwhile.
type compression struct {
	lane   *lane
	of     *producedEvents
	result logpb.Batch
}

// IgnoreDeadLetterLogging keeps users' events out of protoactor's log.
func (*compression) IgnoreDeadLetterLogging() {}

// compress either compresses a batch at once, or sets its isCompressing. A batch that is alone holds up nobody.
func (a *producerActor) compress(ctx actor.Context, l *lane, b *producedEvents, isAlone bool) {
	if isAlone || b.bytes < minCompressedAside || a.compressing >= maxCompressing {
		b.batch.Compress()
		return
	}
	a.compressing++
	b.isCompressing = true
	c := &compression{lane: l, of: b, result: logpb.Batch{Events: b.batch.Events}}
	root, self := ctx.ActorSystem().Root, ctx.Self()
	actors.Go(ctx, 0, func(context.Context) {
		defer root.Send(self, c)
		c.result.Compress()
	})
}

func (a *producerActor) onCompressed(ctx actor.Context, c *compression) {
	a.compressing--
	c.of.isCompressing = false
	c.of.batch.Events, c.of.batch.Compressed = c.result.Events, c.result.Compressed
	a.launch(ctx, c.lane, false)
}

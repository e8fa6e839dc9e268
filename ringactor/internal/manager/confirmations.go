package manager

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/pacing/clientsession"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// A confirmation is a nodeview.ConfirmTopics whose linearizable read has been answered. It waits until the cache has
// caught up with that read. Either number proves that, as they do in confirmFreshness.
type confirmation struct {
	sender        *actor.PID
	index, digest uint64
	// deadline is a time of the boot clock.
	deadline time.Duration
}

// confirm reads only the digest, so it costs the metadata's replica the same however large the topics are.
func (c *topicClients) confirm(ctx actor.Context, timeout time.Duration) {
	waiting := confirmation{sender: ctx.Sender(), deadline: c.m.env.Boot() + timeout}
	call := &clientsession.Call{Message: consensus.NewQuery(&metadata.GetDigest{})}
	c.call(ctx, call, waiting.deadline, func(result proto.Message, err error) {
		if err != nil {
			ctx.Send(waiting.sender, c.answer(nil, err))
			return
		}
		answer, _ := call.Answer.(*consensus.Answer)
		digest, _ := result.(*metadata.StateDigest)
		waiting.index = answer.GetIndex()
		waiting.digest = digest.GetDigest()
		c.confirmations = append(c.confirmations, waiting)
		c.answerConfirmations(ctx)
		if len(c.confirmations) > 0 { // entries without a command raise the index without an event
			c.m.cache.load(ctx, 0)
		}
	})
}

// answerConfirmations also forgets those whose senders have given up.
func (c *topicClients) answerConfirmations(ctx actor.Context) {
	cache := &c.m.cache
	c.confirmations = slices.DeleteFunc(c.confirmations, func(w confirmation) bool {
		if cache.loaded && (cache.index >= w.index || cache.state.Digest() == w.digest) {
			ctx.Send(w.sender, c.answer(nil, nil))
			return true
		}
		return c.m.env.Boot() > w.deadline
	})
}

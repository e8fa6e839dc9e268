package manager

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// maxBuffered bounds the commands that are kept while the metadata is loaded. Beyond that, the cache
	// starts the load again.
	maxBuffered = 16_384

	loadRetryInterval = 500 * time.Millisecond
	// loadFailuresPerLog is how many failed attempts share one log message.
	loadFailuresPerLog = 20
)

// metadataCache is this node's view of the metadata. It loads the whole state from the local replica of the metadata group once, and from then on gets the replica's state
// with each command. After each renewal of the subscription it compares its digest with the replica's; where they differ, it missed a command, and loads the state again.
type metadataCache struct {
	m *manager

	state metadata.State
	// index is the last log index that the state contains.
	index  uint64
	loaded bool // false until the first load has succeeded

	loading      bool
	attempt      *loadAttempt // the load in progress
	minIndex     uint64       // the loaded state must include this log index
	loadFailures int          // consecutive failures
	buffered     []*consensus.Applied

	// The replica's digest at a log index that the cache has not reached yet. An index of 0 means that there is nothing to compare.
	digestIndex, digest uint64
}

// loadAttempt identifies one load of the metadata, and is the timer message for its retry. The struct isn't empty, so
// that each attempt has a distinct address.
type loadAttempt struct{ _ byte }

func (c *metadataCache) onSubscribed(ctx actor.Context, e *consensus.Subscribed) {
	if c.loaded {
		c.compareDigests(ctx)
	} else {
		c.load(ctx, e.GetApplied())
	}
	c.m.controller.advance(ctx)
}

func (c *metadataCache) onApplied(ctx actor.Context, e *consensus.Applied) {
	if c.loading {
		c.buffer(ctx, e)
		return
	}
	if c.loaded {
		c.apply(ctx, e)
	}
	c.m.controller.advance(ctx)
}

func (c *metadataCache) buffer(ctx actor.Context, e *consensus.Applied) {
	if len(c.buffered) < maxBuffered {
		c.buffered = append(c.buffered, e)
		return
	}
	c.m.metrics.overflows.Add(1)
	c.buffered, c.loading = nil, false
	c.load(ctx, e.Entry.Index)
}

func (c *metadataCache) apply(ctx actor.Context, e *consensus.Applied) {
	if e.Entry.Index <= c.index {
		return
	}
	if c.digestIndex != 0 && e.Entry.Index > c.digestIndex && !c.checkDigest(ctx) {
		c.minIndex = max(c.minIndex, e.Entry.Index)
		return
	}
	before := c.state
	if e.Err == nil {
		next, ok := e.State.(metadata.State)
		if !ok {
			c.m.log.Error("an event of the metadata group has no state, loading it", zap.Uint64("index", e.Entry.Index))
			c.load(ctx, e.Entry.Index)
			return
		}
		c.state = next
	}
	c.index = e.Entry.Index
	if c.index == c.digestIndex && !c.checkDigest(ctx) {
		return
	}
	if !c.state.SameTable(before) {
		c.m.onTableChanged(ctx)
	}
}

// compareDigests asks the local replica for its digest. The replica's index may be above the cache's although no command is missing, because entries without a
// command raise it, too.
func (c *metadataCache) compareDigests(ctx actor.Context) {
	if c.loading || c.digestIndex != 0 && !c.checkDigest(ctx) {
		return
	}
	actors.Ask(ctx, c.m.cfg.Meta, consensus.NewStaleQuery(&metadata.GetDigest{}), c.m.cfg.RequestTimeout, func(res any, err error) {
		digest, err := consensus.Reply[*metadata.StateDigest](res, err)
		answer, ok := res.(*consensus.Answer)
		if err != nil || !ok || c.loading || answer.GetIndex() < c.index {
			return
		}
		c.digestIndex, c.digest = answer.GetIndex(), digest.GetDigest()
		if c.digest == c.state.Digest() {
			c.checkDigest(ctx)
			c.m.controller.advance(ctx)
		}
	})
}

// checkDigest compares the digests once the cache should contain all commands up to digestIndex. Where they differ, it starts a load and returns false.
func (c *metadataCache) checkDigest(ctx actor.Context) bool {
	index, digest := c.digestIndex, c.digest
	c.digestIndex = 0
	if digest == c.state.Digest() {
		c.index = max(c.index, index)
		return true
	}
	c.m.log.Warn("cached metadata differs from the group's, loading it again", zap.Uint64("index", index))
	c.load(ctx, index)
	return false
}

// load reads the metadata from the local replica, and retries until the result includes the log index minIndex.
func (c *metadataCache) load(ctx actor.Context, minIndex uint64) {
	c.minIndex = max(c.minIndex, minIndex)
	if c.loading {
		return
	}
	c.loading, c.digestIndex = true, 0
	c.m.metrics.loads.Add(1)
	attempt := &loadAttempt{}
	c.attempt = attempt
	actors.Ask(ctx, c.m.cfg.Meta, consensus.NewStaleQuery(&metadata.GetExport{}), c.m.cfg.RequestTimeout, func(res any, err error) {
		if c.attempt != attempt {
			return
		}
		state, index, err := decodeExport(res, err)
		if err == nil && index < c.minIndex {
			err = fmt.Errorf("the replica answered at index %d, want at least %d", index, c.minIndex)
		}
		if err != nil {
			if c.loadFailures++; c.loadFailures%loadFailuresPerLog == 1 {
				c.m.log.Info("loading the metadata failed, retrying", zap.Int("attempts", c.loadFailures), zap.Error(err))
			}
			c.m.env.After(loadRetryInterval, ctx.Self(), attempt)
			return
		}
		c.install(ctx, state, index)
	})
}

func (c *metadataCache) retryLoad(ctx actor.Context, attempt *loadAttempt) {
	if attempt == c.attempt && c.loading {
		c.loading = false
		c.load(ctx, 0)
	}
}

func decodeExport(res any, err error) (metadata.State, uint64, error) {
	export, err := consensus.Reply[*metadata.Export](res, err)
	if err != nil {
		return metadata.State{}, 0, err
	}
	answer, ok := res.(*consensus.Answer)
	if !ok {
		return metadata.State{}, 0, fmt.Errorf("%w: answer to a query is %T", consensus.ErrInvalid, res)
	}
	state, err := metadata.StateFrom(export)
	return state, answer.GetIndex(), err
}

// install replaces the state, and applies the commands that arrived during the load.
func (c *metadataCache) install(ctx actor.Context, state metadata.State, index uint64) {
	buffered := c.buffered
	c.state, c.index = state, index
	c.loaded, c.loading, c.buffered, c.loadFailures = true, false, nil, 0
	c.m.onTableChanged(ctx)
	for _, e := range buffered {
		if c.loading {
			c.buffer(ctx, e)
			continue
		}
		c.apply(ctx, e)
	}
	c.m.controller.advance(ctx)
}

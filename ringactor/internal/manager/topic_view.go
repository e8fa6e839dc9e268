package manager

import (
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/clientsession"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	refreshTimeout = 2500 * time.Millisecond
	// maxAnswerDelay is how long the answer to a change waits for a refresh.
	maxAnswerDelay = 500 * time.Millisecond
)

// sharedView keeps the node's topicview.View up to date.
type sharedView struct {
	*topicview.View
	m *manager
	// next has an entry for each topic that is being read. It lists the callers that came too late for that read.
	next map[string][]*actor.PID
}

func (v *sharedView) publish(tableChanged bool) {
	m, level := v.m, v.Table().Level
	if tableChanged {
		level = m.cache.state.MinFeatureLevel()
	}
	v.Publish(&topicview.Table{State: m.cache.state, Index: m.cache.index, Node: m.cfg.NodeID, Cluster: m.cfg.topicCluster(), Level: level})
}

// onAnswer passes on the answer to a change. Once a client has learned that a topic exists, or that it doesn't, no call
// through this node may reach an earlier topic with that name, even if the node's copy of the metadata lags.
//
// Hiding the topic ensures that at once, but stops its calls for a moment. So an answer that a client can get again and
// again for a topic in use waits for a refresh instead.
func (v *sharedView) onAnswer(ctx actor.Context, change topicChange, answer proto.Message, done respond) {
	name := change.GetName()
	switch failure, failed := answer.(*partition.Failed); {
	case failure.GetCode() == partition.CodeAlreadyExists, !failed && succeedsAgain(change):
		actors.Ask(ctx, ctx.Self(), &topicview.Refresh{Topic: name}, maxAnswerDelay, func(res any, _ error) {
			if refreshed, ok := res.(*topicview.Refreshed); !ok || refreshed.Err != nil {
				v.hide(ctx, name)
			}
			done(ctx, answer)
		})
		return
	case failure.GetCode() == partition.CodeNotFound, !failed:
		v.hide(ctx, name)
	}
	done(ctx, answer)
}

// succeedsAgain reports whether a change also succeeds if it has been made before.
func succeedsAgain(change topicChange) bool {
	creation, _ := change.(*partition.CreateTopic)
	_, grows := change.(*partition.GrowTopic)
	return grows || creation.GetAdopt()
}

func (v *sharedView) hide(ctx actor.Context, name string) {
	v.Changed(name)
	v.readIndex(ctx, name)
}

// readIndex hides a topic until the node's copy of the metadata is as new as the majority's is now.
func (v *sharedView) readIndex(ctx actor.Context, name string) {
	v.read(ctx, name, &metadata.GetDigest{}, func(error) {})
}

func (v *sharedView) read(ctx actor.Context, name string, query proto.Message, done func(error)) {
	note, call := v.BeginRead(name), &clientsession.Call{Message: consensus.NewQuery(query)}
	v.m.clients.call(ctx, call, v.m.env.Boot()+refreshTimeout, func(result proto.Message, err error) {
		if answer, ok := call.Answer.(*consensus.Answer); ok && err == nil {
			found, _ := result.(*metadata.TopicView)
			note(answer.GetIndex(), found)
			if answer.GetIndex() > v.m.cache.index { // entries without a command raise the index without an event
				v.m.cache.load(ctx, 0)
			}
		}
		done(err)
	})
}

// refresh lets all callers that arrive during one read of a topic share the next. A caller may be nil.
func (v *sharedView) refresh(ctx actor.Context, name string, callers ...*actor.PID) {
	if waiting, isReading := v.next[name]; isReading {
		v.next[name] = append(waiting, callers...)
		return
	}
	v.next[name] = nil
	v.read(ctx, name, &metadata.GetTopic{Name: name}, func(err error) {
		if stale, _ := v.Partition(name, 0); stale != nil && errors.Is(err, partition.ErrNotFound) {
			v.readIndex(ctx, name)
		}
		for _, caller := range callers {
			if caller != nil {
				ctx.Send(caller, &topicview.Refreshed{Err: err})
			}
		}
		waiting := v.next[name]
		delete(v.next, name)
		if len(waiting) > 0 {
			v.refresh(ctx, name, waiting...)
		}
	})
}

package topichost

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	// failuresToYield is the number of consecutive failures after which an actor is reported as failing, so that other
	// replicas are preferred as leaders.
	failuresToYield = 3
	// forgetAfter is how long an actor must run without a failure, after any probation, until its failure count is reset.
	forgetAfter = 5 * time.Minute
)

// probation is how long an actor counts as failing. It grows, because an actor that fails only while it leads
// looks healthy until it leads again.
var probation = backoff.Policy{Min: 30 * time.Second, Max: 30 * time.Minute}

// streak counts the recent failures of one partition's actors.
type streak struct {
	count     int
	why       string
	probation time.Duration
	// until is the end of the probation, or the time of the last failure if there is no probation.
	until time.Duration
}

func (f *streak) add(now time.Duration, why string) {
	if now > f.until+forgetAfter {
		*f = streak{}
	}
	f.count++
	if f.count >= failuresToYield && now >= f.until {
		f.probation = probation.After(f.probation)
	}
	f.why, f.until = why, now+f.probation
}

// isFailing reports whether the actor still counts as failing.
func (f *streak) isFailing(s *pass) bool { return s.waitsUntil(f.until) }

// reportFailing adds a report that puts this node on a partition's list of failing nodes, or takes it off, if necessary.
func (s *pass) reportFailing(t *metadata.Topic, p *metadata.Partition, failing bool) {
	switch listed := slices.Contains(p.Failing, s.self); {
	case failing && !listed && slices.Contains(p.Replicas, s.self):
		s.report(t, p, &metadata.ReplicaReport{Type: metadata.ReplicaReport_FAILING})
	case !failing && listed:
		s.report(t, p, &metadata.ReplicaReport{Type: metadata.ReplicaReport_RECOVERED})
	}
}

// failures counts the actors or listings that keep failing, and describes the first of them.
type failures struct {
	count     int
	what, why string
}

func (f *failures) add(count int, what, why string) {
	if f.count == 0 {
		f.what, f.why = what, why
	}
	f.count += count
}

// summary is what the status should say about the topics on this node.
type summary struct {
	failing failures
	// unknown counts the partitions that the app stores although they aren't assigned to this node. stored is the first
	// of them, and namesake the present topic with its name.
	unknown  int
	stored   topic.Key
	namesake *metadata.Topic
}

// findings remembers the problems that the host has reported for the status.
type findings struct{ failing, unknown, nextStep string }

func (f *findings) publish(ctx actor.Context, s summary) {
	failing, unknown := actors.Problem{Cause: finding.TopicReplicaFailing.Cause}, actors.Problem{Cause: finding.UnknownTopicData.Cause}
	if s.failing.count > 0 {
		failing.Message, failing.Private = s.failing.what+" keeps failing"+andMore(s.failing.count), s.failing.why
		failing.NextStep = "read the errors in the node's log, and repair what they name; other replicas lead meanwhile if they can"
	}
	if key := s.stored; s.unknown > 0 {
		unknown.Message = fmt.Sprintf("the app stores data that the metadata doesn't assign to this node: partition %d of topic %.249q with id %.32q%s",
			key.Partition, key.Topic, key.TopicID, andMore(s.unknown))
		unknown.NextStep = "the data is kept; " + wayBack(s.namesake, key)
	}
	if failing.Message != f.failing {
		actors.ReportProblem(ctx.ActorSystem(), failing)
	}
	if unknown.Message != f.unknown || unknown.NextStep != f.nextStep {
		actors.ReportProblem(ctx.ActorSystem(), unknown)
	}
	f.failing, f.unknown, f.nextStep = failing.Message, unknown.Message, unknown.NextStep
}

// wayBack returns advice for the operator about stored data that the metadata doesn't assign to this node. t is the
// current topic with the same name, or nil.
func wayBack(t *metadata.Topic, stored topic.Key) string {
	const forgotten = `if a restore has forgotten it, bring it back with "rivven-node topics %s", and otherwise delete it yourself`
	switch {
	case t == nil:
		return fmt.Sprintf(forgotten, "create NAME --partitions COUNT --adopt ID")
	case hex.EncodeToString(t.Id) != stored.TopicID:
		return "another topic has its name, so it can be adopted only after that one is deleted; if you don't need it, delete it yourself"
	case !t.Tracked:
		return `the topic is untracked, so name the nodes with the newest data in "rivven-node topics track NAME PARTITION=NODE..."`
	case stored.Partition >= t.Partitions:
		return fmt.Sprintf(forgotten, "add-partitions NAME --total COUNT")
	}
	if t.RestoredFloor != 0 {
		return `after a restore this copy may be newer than the leader's; "rivven-node topics reassign NAME PARTITION --to NODES" with this node compares them, and overwrites no newer copy`
	}
	return "the partition has gone on without this copy, so save what you need from it, and delete it yourself"
}

func andMore(count int) string {
	if count == 1 {
		return ""
	}
	return fmt.Sprintf(" (and %d more)", count-1)
}

// describe returns the value of a panic as a text of bounded length.
func describe(reason any) string { return fmt.Sprintf("%.500s", fmt.Sprint(reason)) }

func stopChild(supervisor actor.Supervisor, child *actor.PID, _, _ any) {
	supervisor.StopChildren(child)
}

// spawn starts an actor of the app. It recovers from panics, because it calls the app's code.
func spawn(ctx actor.Context, id string, key topic.Key, makeProps func() *actor.Props) (pid *actor.PID, err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("panic: %v", reason)
			boundary.TestOf(ctx.ActorSystem()).Recovered(boundary.Actor{Kind: key.Topic, Key: fmt.Sprint(key.Partition)}, err.Error())
		}
	}()
	props := makeProps()
	if props == nil {
		return nil, errors.New("the kind's Props returned nil")
	}
	return ctx.SpawnNamed(props.Clone(actors.Named(id), actor.WithReceiverMiddleware(surviveStop)), id)
}

// surviveStop recovers from a panic of an actor that is stopping. protoactor would never finish that stop, and
// the actor's successor needs its id.
func surviveStop(next actor.ReceiverFunc) actor.ReceiverFunc {
	return func(ctx actor.ReceiverContext, envelope *actor.MessageEnvelope) {
		switch envelope.Message.(type) {
		case *actor.Stopping, *actor.Stopped:
			defer func() {
				reason := recover()
				if sys, ok := actors.From(ctx.ActorSystem()); ok && reason != nil {
					sys.Log().Warn("actor failed while it stopped", zap.String("actor", ctx.Self().GetId()), zap.String("reason", describe(reason)))
				}
			}()
		}
		next(ctx, envelope)
	}
}

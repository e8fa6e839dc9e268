package manager

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// execute runs a request on the controller.
func (r *topicRequests) execute(ctx actor.Context, request proto.Message, done respond) {
	switch request := request.(type) {
	case *partition.CreateTopic:
		r.createTopic(ctx, request, done)
	case *partition.DeleteTopic:
		r.deleteTopic(ctx, request, done)
	case *partition.GrowTopic:
		r.growTopic(ctx, request, done)
	}
}

func (r *topicRequests) deleteTopic(ctx actor.Context, request *partition.DeleteTopic, done respond) {
	deleted := &partition.TopicDeleted{Name: request.GetName()}
	t := r.m.cache.state.Topic(request.GetName())
	isRetry := len(request.GetId()) > 0
	switch {
	case t == nil && isRetry:
		done(ctx, deleted) // an earlier attempt deleted the topic
		return
	case t == nil:
		r.confirm(ctx, request.GetName(), failed(partition.CodeNotFound, "topic %q does not exist", request.GetName()), done)
		return
	case isRetry && !bytes.Equal(t.GetId(), request.GetId()):
		done(ctx, failed(partition.CodeUnknownOutcome, "topic %q was created again in the meantime: check whether it is the one to delete", request.GetName()))
		return
	}
	refuse := func(ctx actor.Context, answer proto.Message) {
		if f, ok := answer.(*partition.Failed); ok && f.GetCode() == partition.CodeNotFound { // the name may be in use again
			r.confirm(ctx, request.GetName(), f, done)
			return
		}
		done(ctx, answer)
	}
	r.propose(ctx, &metadata.DeleteTopic{Name: request.GetName(), Id: t.GetId()}, refuse, func(ctx actor.Context, _ *metadata.TopicChanged) { done(ctx, deleted) })
}

// confirm checks a "not found" or "already exists" answer with the metadata group before sending it. The cache of a
// controller that was deposed without knowing it may be out of date.
func (r *topicRequests) confirm(ctx actor.Context, topic string, answer *partition.Failed, done respond) {
	actors.Ask(ctx, r.m.cfg.Meta, consensus.NewQuery(&metadata.GetTopic{Name: topic}), r.m.cfg.RequestTimeout, func(res any, err error) {
		_, err = consensus.Reply[*metadata.TopicView](res, err)
		var refusal *consensus.Error
		missing := errors.As(err, &refusal) && refusal.Reason == metadata.ReasonNotFound
		if answer.GetCode() == partition.CodeNotFound && missing || answer.GetCode() == partition.CodeAlreadyExists && err == nil {
			done(ctx, answer)
			return
		}
		done(ctx, r.m.notController())
	})
}

func (r *topicRequests) createTopic(ctx actor.Context, request *partition.CreateTopic, done respond) {
	state := r.m.cache.state
	factor := request.GetReplicationFactor()
	if factor == 0 {
		factor = uint32(r.m.cfg.ReplicationFactor)
	}
	t, floor := state.Topic(request.GetName()), state.EpochFloor()
	switch {
	case t != nil && request.GetAdopt() && (!t.Tracked || t.Partitions != request.GetPartitions()):
		r.confirm(ctx, t.Name, failed(partition.CodeAlreadyExists, "topic %q already exists, so nothing was adopted", t.Name), done)
		return
	case t != nil && wasCreatedBy(t, request):
		created := topicMessage(t, nil)
		if t.GetPartitions() <= metadata.PartitionsPerCommand {
			created = topicWithPartitions(state, t)
		}
		done(ctx, &partition.TopicCreated{Topic: created})
		return
	case request.EpochFloor != nil && request.GetEpochFloor() != floor:
		done(ctx, failed(partition.CodeUnknownOutcome, "topics were deleted in the meantime, perhaps %q among them: check whether it exists before retrying", request.GetName()))
		return
	case t != nil:
		r.confirm(ctx, request.GetName(), failed(partition.CodeAlreadyExists, "topic %q already exists", request.GetName()), done)
		return
	case request.GetPartitions() == 0 || request.GetPartitions() > metadata.MaxPartitions:
		done(ctx, failed(partition.CodeInvalid, "topic %q with %d partitions: want 1 to %d", request.GetName(), request.GetPartitions(), metadata.MaxPartitions))
		return
	case factor > metadata.MaxReplicationFactor:
		done(ctx, failed(partition.CodeInvalid, "topic %q with replication factor %d: want 1 to %d", request.GetName(), factor, metadata.MaxReplicationFactor))
		return
	}
	request, failure := r.settleForm(r.withDefaults(request))
	if failure != nil {
		done(ctx, failure)
		return
	}
	t = &metadata.Topic{Name: request.GetName(), ReplicationFactor: factor, MinIsr: cmp.Or(request.GetMinIsr(), factor/2+1), Tracked: state.WouldTrack(request.GetName())}
	command := &metadata.CreateTopic{
		Name: t.Name, ReplicationFactor: factor, MinIsr: t.MinIsr, UncleanElection: request.GetUncleanElection(), Id: request.GetId(), EpochFloor: &floor,
		Settings: settingsOf(request), MinimumRule: minimumRuleOf(request),
	}
	if t.Tracked && !request.GetAdopt() {
		command.Cluster = r.m.cfg.topicCluster()
	}
	failure = cmp.Or(r.checkLevel(request), r.checkNew(t, request.GetAdopt()))
	if failure == nil && !t.Tracked && logsettings.IsCompacted(command.Id) {
		failure = needsFiles(t.Name)
	}
	t.Id = command.Id
	settings := (&metadata.Topic{Settings: command.Settings}).SettingsMap()
	if err := r.m.checkNewTiering(t, settings, request.GetAdopt()); failure == nil && err != nil {
		failure = failed(partition.CodeInvalid, "topic %q: %v", t.Name, err)
	}
	if failure == nil {
		failure = checkShare(state, request.GetShare(), 1, request.GetPartitions()*factor)
	}
	if failure == nil {
		command.Assignments, failure = r.m.controller.assign(t, 0, request.GetPartitions())
	}
	if failure != nil {
		done(ctx, failure)
		return
	}
	r.proposeCreation(ctx, command, done)
}

// checkShare is exact, because the controller executes a request only when its copy has the effect of all earlier ones.
// The repeat of a request that has taken effect adds nothing, and passes.
func checkShare(state metadata.State, given *partition.Share, topics int, replicas uint32) *partition.Failed {
	if given == nil || replicas == 0 {
		return nil
	}
	share := metadata.Share{Names: given.Names, Prefixes: given.Prefixes, ReplicasPerNode: int(given.ReplicasPerNode)}
	if err := share.Check(state, topics, int(replicas)); err != nil {
		return &partition.Failed{Code: partition.CodeInvalid, Reason: partition.ReasonShare, Message: err.Error()}
	}
	return nil
}

func minimumRuleOf(request *partition.CreateTopic) metadata.MinimumRule {
	if request.GetMinIsr() != 0 {
		return metadata.MinimumRule_MINIMUM_RULE_CHOSEN
	}
	return metadata.MinimumRule_MINIMUM_RULE_FOLLOWS
}

// wasCreatedBy reports whether an earlier attempt at a request has created a topic. The controller may have marked its id.
func wasCreatedBy(t *metadata.Topic, request *partition.CreateTopic) bool {
	isMarked := logsettings.IsMarked(t.GetId(), request.GetId())
	return bytes.Equal(t.GetId(), request.GetId()) || !request.GetAdopt() && isMarked
}

// checkNew refuses a new topic if its settings are invalid, or if it comes too early. Whether a topic is tracked is
// decided once, so the metadata must first have all that the members declare about it.
func (r *topicRequests) checkNew(t *metadata.Topic, adopt bool) *partition.Failed {
	switch {
	case t.MinIsr > t.ReplicationFactor:
		return failed(partition.CodeInvalid, "topic %q: the minimum of %d in-sync replicas is above the replication factor %d", t.Name, t.MinIsr, t.ReplicationFactor)
	case t.Tracked != r.m.monitor.isDeclared(t.Name):
		return failed(partition.CodeNotEnoughNodes, "topic %q: the nodes that declare it are down or have only just started: try again", t.Name)
	case adopt && !t.Tracked:
		return failed(partition.CodeInvalid, "the data of topic %q can't be adopted, because no node declares replicas for it", t.Name)
	}
	return nil
}

// growTopic adds partitions, with one command for each metadata.PartitionsPerCommand of them.
func (r *topicRequests) growTopic(ctx actor.Context, request *partition.GrowTopic, done respond) {
	state := r.m.cache.state
	t, want := state.Topic(request.GetName()), request.GetPartitions()
	switch {
	case t == nil:
		r.confirm(ctx, request.GetName(), failed(partition.CodeNotFound, "topic %q does not exist", request.GetName()), done)
		return
	case want < t.Partitions || want > metadata.MaxPartitions:
		done(ctx, failed(partition.CodeInvalid, "topic %q can't have %d partitions: want its present %d, or more up to %d", t.Name, want, t.Partitions, metadata.MaxPartitions))
		return
	case state.PartitionCount()+int(want-t.Partitions) > metadata.MaxPartitionsTotal:
		done(ctx, failed(partition.CodeInvalid, "topic %q can't have %d partitions: all topics together may have %d", t.Name, want, metadata.MaxPartitionsTotal))
		return
	}
	if failure := checkShare(state, request.GetShare(), 0, (want-t.Partitions)*t.ReplicationFactor); failure != nil {
		done(ctx, failure)
		return
	}
	rest, failure := r.m.controller.assign(t, t.Partitions, want)
	if failure != nil {
		done(ctx, failure)
		return
	}
	var add func(ctx actor.Context, refuse respond)
	add = func(ctx actor.Context, refuse respond) {
		if len(rest) == 0 {
			done(ctx, topicMessage(t, nil))
			return
		}
		next := rest[:min(len(rest), metadata.PartitionsPerCommand)]
		rest = rest[len(next):]
		r.propose(ctx, &metadata.AddPartitions{Name: t.Name, Id: t.Id, Assignments: next}, refuse, func(ctx actor.Context, _ *metadata.TopicChanged) {
			add(ctx, func(ctx actor.Context, answer proto.Message) {
				failure, _ := answer.(*partition.Failed)
				done(ctx, failed(partition.CodeUnknownOutcome, "only some of the partitions may have been added: %s", failure.GetMessage()))
			})
		})
	}
	add(ctx, done)
}

// proposeCreation creates a topic with one command for each metadata.PartitionsPerCommand partitions. The topic becomes visible with the last command; where one
// fails, the controller removes the partitions that exist.
func (r *topicRequests) proposeCreation(ctx actor.Context, command *metadata.CreateTopic, done respond) {
	rest := command.Assignments
	command.Partitions = uint32(len(rest))
	nextAssignments := func() []*metadata.Assignment {
		next := rest[:min(len(rest), metadata.PartitionsPerCommand)]
		rest = rest[len(next):]
		return next
	}
	var onCommitted func(ctx actor.Context, changed *metadata.TopicChanged)
	onCommitted = func(ctx actor.Context, changed *metadata.TopicChanged) {
		if len(rest) > 0 {
			r.propose(ctx, &metadata.AddPartitions{Name: command.Name, Id: command.Id, Assignments: nextAssignments()}, done, onCommitted)
			return
		}
		r.m.log.Info("created a topic", zap.String("topic", command.Name), zap.Uint32("partitions", command.Partitions), zap.Uint32("replication_factor", command.ReplicationFactor))
		done(ctx, &partition.TopicCreated{Topic: topicMessage(changed.GetTopic().GetTopic(), changed.GetTopic().GetPartitions())})
	}
	command.Assignments = nextAssignments()
	r.propose(ctx, command, done, onCommitted)
}

// propose calls onCommitted with the result of a command, or answers the request where the command failed.
func (r *topicRequests) propose(ctx actor.Context, command proto.Message, done respond, onCommitted func(actor.Context, *metadata.TopicChanged)) {
	r.m.controller.propose(ctx, command, func(ctx actor.Context, proposed *consensus.Proposed, err error) {
		var changed *metadata.TopicChanged
		if err == nil {
			changed, err = consensus.Reply[*metadata.TopicChanged](proposed, nil)
		}
		if err != nil {
			done(ctx, r.m.proposalFailed(err))
			return
		}
		onCommitted(ctx, changed)
	})
}

// proposalFailed translates the failure of a proposal into the answer to the request that caused it.
func (m *manager) proposalFailed(err error) *partition.Failed {
	var failure *consensus.Error
	code := partition.CodeUnknownOutcome
	if errors.As(err, &failure) {
		switch failure.Code {
		case consensus.CodeNotLeader, consensus.CodeDropped:
			return m.notController()
		case consensus.CodeBusy:
			return &partition.Failed{Code: partition.CodeBusy, Reason: failure.Reason, Message: err.Error()}
		case consensus.CodeHalted, consensus.CodeShuttingDown:
			code = partition.CodeUnavailable
		case consensus.CodeTooLarge, consensus.CodeInvalid:
			code = partition.CodeInvalid
		case consensus.CodeRefused:
			code = refusalCodes[failure.Reason]
		}
	}
	return failed(code, "%v", err)
}

// refusalCodes has the answer for each reason for which the metadata refuses a topic command.
var refusalCodes = map[string]partition.Code{
	metadata.ReasonInvalid:         partition.CodeInvalid,
	metadata.ReasonLimit:           partition.CodeInvalid,
	metadata.ReasonNotFound:        partition.CodeNotFound,
	metadata.ReasonAlreadyExists:   partition.CodeAlreadyExists,
	metadata.ReasonNodeUnavailable: partition.CodeNotEnoughNodes,
	metadata.ReasonNotInSync:       partition.CodeInvalid,
	metadata.ReasonStaleEpoch:      partition.CodeUnknownOutcome,
}

package ringactor

import (
	"context"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/gateway"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindadmin"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Inspect opens a durable kind for the admin API. Apps don't need it, and its result may change in
// any release: they have [Scan], and the methods of package node/client.
func Inspect(ctx context.Context, n Node, kind string) (kindadmin.Kind, error) {
	return kindadmin.Open(ctx, n.System(), kind)
}

// InspectedKind is the result of [Inspect], and may change with it. Apps don't need it.
type InspectedKind = kindadmin.Kind

// InspectActors is [Inspect] for a kind of ordinary actors.
func InspectActors(ctx context.Context, n Node, kind string) (kindadmin.Actors, error) {
	return kindadmin.OpenActors(ctx, n.System(), kind)
}

// InspectLimits is [Inspect] for the cluster's limits.
func InspectLimits(n Node) kindadmin.Limits { return kindadmin.Limits{System: n.System()} }

// InspectSaved is [Inspect] for a partition in a backup. k is the zero Kind if the program lacks the kind.
func InspectSaved(k Kind) *kindadmin.Saved { return kindadmin.NewSaved(k.settings) }

// AsWorkflow is for package workflow, and apps don't need it.
func AsWorkflow(w settings.Workflow) KindOption {
	return func(k *Kind) {
		k.settings.Workflow, k.isBareWorkflow = w, true
		for _, m := range w.BuiltIn {
			k.settings.Plain.Messages[m.Request.FullName()] = m.Request
			expose(func(e gateway.Exposed) gateway.Exposed { return e.WithMessage(m.Request, m.Answer) })(k)
		}
		k.settings.Checks = append(slices.Clip(k.settings.Checks), w.Check)
	}
}

// EncodedHandler is for the groups of Kafka's clients, and apps don't need it. It replaces the handler of a durable
// kind by one that decodes and encodes the states itself. That must not change the bytes that it gets or returns.
func EncodedHandler(handler durable.Handler) KindOption {
	return func(k *Kind) { k.handler = handler }
}

// AsConsumer is for package consumer, and apps don't need it. Each node with the kind runs the agent, or refuses to start
// if check fails.
func AsConsumer(agent *actor.Props, check func() error) KindOption {
	return func(k *Kind) {
		k.agent, k.settings.IsBuiltIn = agent, true
		k.settings.Checks = append(slices.Clip(k.settings.Checks), check)
	}
}

// AsBuiltInLog is for package topiclog, and apps don't need it. It marks a result of [Topics] whose replicas run while
// the app is paused, because they contain no code of the app.
func AsBuiltInLog(topics Kind, files logcopy.Store) Kind {
	topics.replicas.IsBuiltIn = true
	topics.replicas.Files = files
	return topics
}

// InspectLogs is for package recovery, and apps don't need it. It returns the files in which some kinds keep the logs of a
// topic, or nil.
func InspectLogs(kinds []Kind, topic string) logcopy.Store {
	for _, d := range declarations(kinds) {
		if metadata.MatchTopic(d.Pattern, topic) {
			return d.Files
		}
	}
	return nil
}

// AsConfiguredLog is for package node, and apps don't need it. It marks the result of [Topics] that the setting
// logs.topics stands for, whose new topics have log.records=true by default.
func AsConfiguredLog(topics Kind) Kind {
	topics.replicas.PrefersRecords = true
	return topics
}

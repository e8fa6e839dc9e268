package admin

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// forLags returns a context that ends early enough for an answer without some of the lags to arrive.
func forLags(r *http.Request) (context.Context, context.CancelFunc) {
	return context.WithTimeout(r.Context(), live.Remaining(r.Context(), time.Minute)*3/4)
}

// lacksKafkaGroups asks only this node's copy of the metadata, so that a cluster without groups needs no majority to say so.
func (s topicHandlers) lacksKafkaGroups(ctx context.Context) bool {
	_, err := backend.Query[*metadata.KindView](ctx, s.backend, &metadata.GetKind{Name: kafkagroups.KindName}, true)
	return err != nil && backend.APIError(err).Code == client.CodeNotFound
}

var errNoKafkaGroups = &client.Error{Code: client.CodeNotFound, Message: "the cluster has no groups, because no node has served Kafka's clients"}

func (s topicHandlers) inspectorFor(t team) *kafkagroups.Inspector {
	return kafkagroups.NewInspector(s).Within(t.seesGroup, t.seesOffsetsIn)
}

func (s topicHandlers) listKafkaGroups(_ http.ResponseWriter, r *http.Request) (*client.KafkaGroups, error) {
	var topics []string
	if name := r.URL.Query().Get("topic"); name != "" {
		if err := metadata.ValidTopicName(name); err != nil {
			return nil, invalid("%v", err)
		}
		topics = append(topics, name)
	}
	ctx, cancel := forLags(r)
	defer cancel()
	groups, err := s.describeGroups(ctx, teamOf(r), topics)
	if err == nil && len(groups) == 0 {
		err = s.confirmNone()
	}
	return &client.KafkaGroups{Groups: groups}, err
}

// confirmNone fails if the node has lost the majority. An empty list from its own copy of the metadata is then no evidence.
func (s topicHandlers) confirmNone() error {
	if s.cfg.Health.LostQuorum == nil || s.cfg.Health.LostQuorum() == "" {
		return nil
	}
	return &client.Error{Code: client.CodeUnavailable, Message: "this node knows of none, but can't ask a majority"}
}

// describeGroups returns the groups that read one of some topics, or all groups if there are no topics.
func (s topicHandlers) describeGroups(ctx context.Context, t team, topics []string) ([]client.KafkaGroup, error) {
	if s.lacksKafkaGroups(ctx) {
		return []client.KafkaGroup{}, nil
	}
	groups, err := s.inspectorFor(t).List(ctx, topics...)
	for i := range groups {
		t.censorGroup(&groups[i])
	}
	return groups, consumerError(err)
}

func (s topicHandlers) getKafkaGroup(_ http.ResponseWriter, r *http.Request) (*client.KafkaGroup, error) {
	t, name := teamOf(r), r.PathValue("group")
	if !t.seesGroup(name) {
		return nil, t.forbid("group", name)
	}
	if s.lacksKafkaGroups(r.Context()) {
		return nil, errNoKafkaGroups
	}
	ctx, cancel := forLags(r)
	defer cancel()
	group, err := s.inspectorFor(t).Describe(ctx, name)
	if err != nil {
		return nil, consumerError(err)
	}
	t.censorGroup(group)
	return group, nil
}

func (s topicHandlers) resetKafkaGroup(_ http.ResponseWriter, r *http.Request, decode func(*client.ResetKafkaGroup) error) (*client.KafkaGroupReset, error) {
	var reset client.ResetKafkaGroup
	if err := decode(&reset); err != nil {
		return nil, err
	}
	if s.lacksKafkaGroups(r.Context()) {
		return nil, errNoKafkaGroups
	}
	if reset.To.DryRun {
		noteHarmless(r)
	}
	out, err := kafkagroups.NewInspector(s).Reset(r.Context(), r.PathValue("group"), reset)
	return out, groupChangeError(err)
}

func (s topicHandlers) deleteKafkaGroup(_ http.ResponseWriter, r *http.Request) (none, error) {
	if s.lacksKafkaGroups(r.Context()) {
		return nil, errNoKafkaGroups
	}
	return nil, groupChangeError(kafkagroups.NewInspector(s).Delete(r.Context(), r.PathValue("group")))
}

func groupChangeError(err error) error {
	if errors.Is(err, kafkagroups.ErrHasMembers) {
		return &client.Error{Code: client.CodeRefused, Message: err.Error(), Cause: err}
	}
	return consumerError(err)
}

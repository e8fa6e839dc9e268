package admin

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/web/adminwire"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func (s *Server) topicTable() []route {
	topics := topicHandlers{s.parts()}
	return []route{
		answers(api.ListTopics(), topics.listTopics),
		accepts(api.CreateTopic(), topics.createTopic),
		answers(api.GetTopic(), topics.getTopic),
		accepts(api.UpdateTopic(), topics.updateTopic),
		answers(api.DeleteTopic(), topics.deleteTopic),
		writes(api.WatchTopics().Spec, topics.watchTopics),
		accepts(api.TrackTopic(), topics.trackTopic),
		accepts(api.AddPartitions(), topics.addPartitions),
		accepts(api.ReassignPartition(), topics.reassign),
		answers(api.UnpinPartition(), topics.unpin),
		answers(api.CancelMove(), topics.cancelMove),
		accepts(api.ElectLeader(), topics.elect),
		answers(api.SummarizeTopics(), topics.summarizeTopics),
		answers(api.ListLogs(), topics.listLogs),
		answers(api.GetTopicLog(), topics.getLog),
		accepts(api.TrimLog(), topics.trimLog),
		answers(api.AcceptLostEvents(), topics.acceptLostEvents),
		answers(api.ListConsumers(), topics.listConsumers),
		answers(api.GetConsumer(), topics.getConsumer),
		accepts(api.ResetConsumer(), topics.resetConsumer),
		answers(api.ListQueueDead(), topics.listQueueDead),
		accepts(api.DecideQueueDead(), topics.decideQueueDead),
		answers(api.ListKafkaGroups(), topics.listKafkaGroups),
		answers(api.GetKafkaGroup(), topics.getKafkaGroup),
		accepts(api.ResetKafkaGroup(), topics.resetKafkaGroup),
		answers(api.DeleteKafkaGroup(), topics.deleteKafkaGroup),
		answers(api.ListShareGroupDead(), topics.listShareGroupDead),
		accepts(api.DecideShareGroupDead(), topics.decideShareGroupDead),
	}
}

func (s topicHandlers) topics() *topic.Client { return topic.NewClient(s.cfg.System) }

func (s topicHandlers) reader(stale bool) *topic.Client {
	if stale {
		return s.topics().Stale()
	}
	return s.topics()
}

// topicReadError is topicLookupError for the routes that have the parameter stale.
func topicReadError(err error) error {
	return topicLookupError(err, "try again, or read with stale=true")
}

// topicLookupError gives a read that ran out of time the same code as other reads of the metadata.
func topicLookupError(err error, advice string) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return &client.Error{Code: client.CodeTimeout, Message: err.Error() + ": " + advice, Cause: err}
	}
	return err
}

func (s topicHandlers) listTopics(_ http.ResponseWriter, r *http.Request) (*client.Topics, error) {
	p, err := pageOf(r)
	if err != nil {
		return nil, err
	}
	if t := teamOf(r); t.isLimited() {
		return s.listOwnTopics(r.Context(), p, t)
	}
	list, more, err := s.reader(p.stale).List(r.Context(), topic.Page{Prefix: p.prefix, After: p.after, Limit: p.limit})
	if err != nil {
		return nil, topicReadError(err)
	}
	out := client.Topics{Topics: []client.Topic{}, More: more}
	for _, d := range list {
		out.Topics = append(out.Topics, topicOf(d))
	}
	return &out, nil
}

// A team's page ends once it has so many topics, or so many partitions.
const maxOwnTopics, maxOwnPartitions = 1000, 10_000

// listOwnTopics reads as many of the metadata's pages as it takes to fill one with a team's topics. Short pages would
// tell the team how many other topics there are.
func (s topicHandlers) listOwnTopics(ctx context.Context, p page, t team) (*client.Topics, error) {
	out := &client.Topics{Topics: []client.Topic{}}
	limit, partitions := int(min(cmp.Or(p.limit, maxOwnTopics), maxOwnTopics)), 0
	for next := (topic.Page{Prefix: p.prefix, After: p.after}); ; {
		list, more, err := s.reader(p.stale).List(ctx, next)
		if err != nil {
			return nil, topicReadError(err)
		}
		for _, d := range list {
			next.After = d.Name
			if !t.seesTopic(d.Name) {
				continue
			}
			if len(out.Topics) == limit || partitions >= maxOwnPartitions {
				out.More = true
				return out, nil
			}
			own := topicOf(d)
			t.censorTopic(&own)
			out.Topics = append(out.Topics, own)
			partitions += len(own.Partitions)
		}
		if !more || len(list) == 0 {
			return out, nil
		}
	}
}

func (s topicHandlers) getTopic(_ http.ResponseWriter, r *http.Request) (*client.Topic, error) {
	stale, err := flag(r, "stale")
	if err != nil {
		return nil, err
	}
	d, err := s.describeOwn(r, stale)
	if err != nil {
		return nil, err
	}
	out := topicOf(d)
	teamOf(r).censorTopic(&out)
	return &out, nil
}

// describeOwn returns the topic in the path of a request, unless the sender is a team that may not see it.
func (s topicHandlers) describeOwn(r *http.Request, stale bool) (topic.Description, error) {
	name := r.PathValue("name")
	if t := teamOf(r); !t.seesTopic(name) {
		return topic.Description{}, t.forbid("topic", name)
	}
	d, err := s.reader(stale).Describe(r.Context(), name)
	return d, topicReadError(err)
}

func (s topicHandlers) createTopic(w http.ResponseWriter, r *http.Request, decode func(*adminwire.CreateTopic) error) (*client.Topic, error) {
	var in adminwire.CreateTopic
	if err := decode(&in); err != nil {
		return nil, err
	}
	if err := metadata.ValidTopicName(in.Name); err != nil {
		return nil, err
	}
	if in.Partitions == 0 || in.Partitions > metadata.MaxPartitions {
		return nil, invalid("partitions is %d, want 1 to %d", in.Partitions, metadata.MaxPartitions)
	}
	if in.ReplicationFactor > metadata.MaxReplicationFactor {
		return nil, invalid("replication_factor is %d, want at most %d, or 0 for the cluster's default", in.ReplicationFactor, metadata.MaxReplicationFactor)
	}
	id, err := hex.DecodeString(in.Adopt)
	if err != nil || len(id) != 0 && len(id) != metadata.TopicIDSize {
		return nil, invalid("adopt is %.50q, want 32 hexadecimal digits", in.Adopt)
	}
	request := &partition.CreateTopic{
		Name: in.Name, Partitions: in.Partitions, ReplicationFactor: in.ReplicationFactor,
		MinIsr: in.MinInSync, UncleanElection: in.UncleanElection, Id: id, Adopt: len(id) > 0,
	}
	for _, key := range slices.Sorted(maps.Keys(in.Settings)) {
		request.Settings = append(request.Settings, &partition.Setting{Key: key, Value: in.Settings[key]})
	}
	created, err := backend.AskPartitionManager[*partition.TopicCreated](r.Context(), s.backend, request)
	if err != nil {
		return nil, err
	}
	// The description adds the states, and the partitions of a large topic. The topic was created even if that read fails.
	out := createdTopic(created.GetTopic())
	out.Settings = in.Settings
	if d, err := s.topics().Describe(r.Context(), in.Name); err == nil && d.ID == out.ID {
		out = topicOf(d)
	}
	w.Header().Set("Location", "/v1/topics/"+in.Name)
	return &out, nil
}

func createdTopic(t *partition.Topic) client.Topic {
	d := topic.Description{Name: t.GetName(), ID: hex.EncodeToString(t.GetId()), Tracked: t.GetTracked(), ReplicationFactor: int(t.GetReplicationFactor())}
	for _, p := range t.GetPartitions() {
		d.Partitions = append(d.Partitions, topic.Partition{Key: topic.Key{Partition: p.Partition}, Leader: p.Leader, Epoch: p.LeaderEpoch, Replicas: p.Replicas, Eligible: p.Isr})
	}
	return topicOf(d)
}

func (s topicHandlers) deleteTopic(_ http.ResponseWriter, r *http.Request) (none, error) {
	return nil, s.topics().Delete(r.Context(), r.PathValue("name"))
}

func (s topicHandlers) updateTopic(_ http.ResponseWriter, r *http.Request, decode func(*client.UpdateTopic) error) (none, error) {
	var in client.UpdateTopic
	if err := decode(&in); err != nil {
		return nil, err
	}
	update := topic.Update{UncleanElection: in.UncleanElection, Settings: (*topic.SettingsChange)(in.Settings)}
	if in.ReplicationFactor != nil {
		update.ReplicationFactor = int(*in.ReplicationFactor)
	}
	if in.MinInSync != nil {
		update.MinInSync = int(*in.MinInSync)
		update.MinInSyncFollows = *in.MinInSync == 0
	}
	if in.ReplicationFactor != nil && update.ReplicationFactor == 0 {
		return nil, invalid("the replication factor must be at least 1: leave it out if it should stay")
	}
	return nil, s.topics().Update(r.Context(), r.PathValue("name"), update)
}

func (s topicHandlers) addPartitions(_ http.ResponseWriter, r *http.Request, decode func(*adminwire.AddPartitions) error) (none, error) {
	var in adminwire.AddPartitions
	if err := decode(&in); err != nil {
		return nil, err
	}
	return nil, s.topics().AddPartitions(r.Context(), r.PathValue("name"), int(in.Total))
}

func (s topicHandlers) trackTopic(_ http.ResponseWriter, r *http.Request, decode func(*adminwire.TrackTopic) error) (none, error) {
	var in adminwire.TrackTopic
	if err := decode(&in); err != nil {
		return nil, err
	}
	return nil, s.topics().Track(r.Context(), r.PathValue("name"), in.Sources)
}

// partitionIn returns the partition in the path of a request.
func partitionIn(r *http.Request) (uint32, error) {
	partition, err := strconv.ParseUint(r.PathValue("partition"), 10, 32)
	if err != nil {
		return 0, invalid("%.50q is not the number of a partition", r.PathValue("partition"))
	}
	return uint32(partition), nil
}

func (s topicHandlers) reassign(_ http.ResponseWriter, r *http.Request, decode func(*adminwire.Reassignment) error) (none, error) {
	partition, err := partitionIn(r)
	if err != nil {
		return nil, err
	}
	var in adminwire.Reassignment
	if err := decode(&in); err != nil {
		return nil, err
	}
	if len(in.Nodes) == 0 {
		return nil, invalid("nodes is empty, want as many node ids as the replication factor")
	}
	return nil, s.topics().Reassign(r.Context(), r.PathValue("name"), partition, in.Nodes)
}

func (s topicHandlers) unpin(_ http.ResponseWriter, r *http.Request) (none, error) {
	partition, err := partitionIn(r)
	if err != nil {
		return nil, err
	}
	return nil, s.topics().Reassign(r.Context(), r.PathValue("name"), partition, nil)
}

func (s topicHandlers) cancelMove(_ http.ResponseWriter, r *http.Request) (none, error) {
	partition, err := partitionIn(r)
	if err != nil {
		return nil, err
	}
	return nil, s.topics().CancelMove(r.Context(), r.PathValue("name"), partition)
}

func (s topicHandlers) elect(_ http.ResponseWriter, r *http.Request, decode func(*client.ElectLeader) error) (none, error) {
	partition, err := partitionIn(r)
	if err != nil {
		return nil, err
	}
	var in client.ElectLeader
	if err := decode(&in); err != nil {
		return nil, err
	}
	noteDetail(r, "accept_loss")
	if !in.AcceptLoss {
		noteHarmless(r)
	}
	return nil, s.topics().Elect(r.Context(), r.PathValue("name"), partition, topic.Election(in))
}

func topicOf(d topic.Description) client.Topic {
	out := client.Topic{
		Name: d.Name, ID: d.ID, ReplicationFactor: uint32(d.ReplicationFactor), Tracked: d.Tracked, MinInSync: uint32(d.MinInSync),
		UncleanElection: d.UncleanElection, Settings: d.Settings, MayBeStale: d.MayBeStale, UnknownID: d.UnknownID, Warnings: d.Warnings,
		Partitions: make([]client.Partition, 0, len(d.Partitions)), MinInSyncFollows: d.MinInSyncFollows,
	}
	for i := range d.Partitions {
		out.Partitions = append(out.Partitions, partitionOf(&d.Partitions[i]))
	}
	return out
}

func partitionOf(p *topic.Partition) client.Partition {
	out := client.Partition{
		Partition: p.Key.Partition, Leader: p.Leader, LeaderEpoch: p.Epoch, Replicas: append([]uint64{}, p.Replicas...), ISR: append([]uint64{}, p.Eligible...),
		State: string(p.State), Move: (*client.TopicMove)(p.Move), Pinned: p.Pinned, PreferredLeader: p.PreferredLeader, Failing: p.Failing, Unanswered: p.Unanswered,
		Lagging: p.Lagging, Unreachable: p.Unreachable, BestCopy: p.BestCopy,
	}
	for _, c := range p.Copies {
		out.Copies = append(out.Copies, client.ReplicaCopy{Node: c.Node, Epoch: c.End.Epoch, Offset: c.End.Offset, Held: c.Held})
	}
	for _, progress := range p.CatchingUp {
		out.CatchingUp = append(out.CatchingUp, client.ReplicaProgress(progress))
	}
	return out
}

package kafkagroups

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

// readQueue returns the progress of a share group in the topics that the inspector sees.
func (in *Inspector) readQueue(ctx context.Context, name string) (*delivery.Queue, error) {
	q, err := in.groups.queues.Read(ctx, name)
	if err != nil {
		return nil, explainRead(name, err)
	}
	q.Partitions = slices.DeleteFunc(q.Partitions, func(p delivery.Partition) bool { return !in.seesTopic(p.Key.Topic) })
	return q, nil
}

// measureShare fills in a share group's figures and partitions. The lags that aren't known when ctx ends are left out.
func (in *Inspector) measureShare(ctx context.Context, logs *topiclog.Client, g *client.KafkaGroup, q *delivery.Queue) {
	_ = in.groups.queues.Measure(ctx, logs, q) // the lags are unknown then
	total := delivery.Sum(q.Partitions)
	g.Lag, g.Unknown, g.Queue = total.Lag, total.Unknown, &total.QueueFigures
	for rest := q.Partitions; len(rest) > 0; {
		name := rest[0].Key.Topic
		count := slices.IndexFunc(rest, func(p delivery.Partition) bool { return p.Key.Topic != name })
		if count < 0 {
			count = len(rest)
		}
		part := delivery.Sum(rest[:count])
		g.Topics = append(g.Topics, name)
		g.TopicLags = append(g.TopicLags, client.KafkaTopicLag{Topic: name, Lag: part.Lag, Unknown: part.Unknown})
		rest = rest[count:]
	}
	for i := range q.Partitions[:min(len(q.Partitions), maxRows)] {
		p := &q.Partitions[i]
		row := client.KafkaGroupPartition{Topic: p.Key.Topic, Partition: p.Key.Partition, Lag: p.Lag, Queue: &p.QueueFigures}
		if p.HasBegun {
			row.Offset = &p.Offset
		}
		g.Partitions = append(g.Partitions, row)
	}
}

// eachShare makes a call for each of so many share groups, a few at a time.
func (in *Inspector) eachShare(count int, call func(logs *topiclog.Client, i int)) {
	if count == 0 {
		return
	}
	logs, callers := topiclog.NewClient(in.groups), min(count, readsAtOnce/4)
	in.inParallel(callers, func(first int) {
		for i := first; i < count; i += callers {
			call(logs, i)
		}
	})
}

// measureShares fills in the lags of share groups. Unless topics is empty, it drops the groups that read none of those
// topics. A group whose progress can't be read is kept, because it may read them.
func (in *Inspector) measureShares(ctx context.Context, groups []client.KafkaGroup, topics []string) []client.KafkaGroup {
	isWanted := func(p delivery.Partition) bool { return slices.Contains(topics, p.Key.Topic) }
	in.eachShare(len(groups), func(logs *topiclog.Client, i int) {
		g := &groups[i]
		switch q, err := in.readQueue(ctx, g.Name); {
		case err != nil:
			g.Queue, g.Problem = &client.QueueFigures{}, "its progress can't be read: "+err.Error()
		case len(topics) == 0 || slices.ContainsFunc(q.Partitions, isWanted):
			in.measureShare(ctx, logs, g, q)
			g.Partitions = nil
		}
	})
	return slices.DeleteFunc(groups, func(g client.KafkaGroup) bool { return g.Queue == nil })
}

func (in *Inspector) describeShare(ctx context.Context, name string, state *groupspb.Group) (*client.KafkaGroup, error) {
	q, err := in.readQueue(ctx, name)
	if err != nil {
		return nil, err
	}
	g := summaryOf(name, state.Owner, StateOfGroup(state), generationOf(state), len(state.Members))
	for _, m := range state.Members {
		g.Members = append(g.Members, client.KafkaMember{ID: m.Id, Client: m.Client, Host: m.Host})
	}
	in.measureShare(ctx, topiclog.NewClient(in.groups), &g, q)
	return &g, nil
}

// reviewShares leaves out the groups that can't be read. The status has other findings for that.
func (in *Inspector) reviewShares(ctx context.Context, names []string) []delivery.Summary {
	all := make([]delivery.Summary, len(names))
	in.eachShare(len(names), func(logs *topiclog.Client, i int) {
		if q, err := in.groups.queues.Review(ctx, logs, names[i]); err == nil {
			all[i] = delivery.Summary{Name: names[i], Totals: delivery.Sum(q.Partitions)}
			if d := in.groups.dispatcher().Load(); d != nil {
				d.MoveDead(q)
			}
		}
	})
	return slices.DeleteFunc(all, func(s delivery.Summary) bool { return s.Name == "" })
}

// resetShare is the rest of [Inspector.Reset] for a share group.
func (in *Inspector) resetShare(ctx context.Context, name string, r client.ResetKafkaGroup) (*client.KafkaGroupReset, error) {
	q, err := in.readQueue(ctx, name)
	if err != nil {
		return nil, err
	}
	var rows []client.KafkaGroupPartition
	before := map[topicPartition]*uint64{}
	for i := range q.Partitions {
		p := &q.Partitions[i]
		rows = append(rows, client.KafkaGroupPartition{Topic: p.Key.Topic, Partition: p.Key.Partition})
		if p.HasBegun {
			before[topicPartition{p.Key.Topic, p.Key.Partition}] = &p.Offset
		}
	}
	s := in.newSurvey()
	places, err := s.placesFor(ctx, r, rows)
	if err != nil {
		return nil, err
	}
	out := &client.KafkaGroupReset{Moves: make([]client.KafkaOffsetMove, len(places)), DryRun: r.To.DryRun}
	moves := make([]delivery.Move, len(places))
	err = errors.Join(s.forEach(places, func(i int) error {
		p := places[i]
		at, err := delivery.Locate(ctx, s.logs, p.topic, p.partition, r.To)
		moves[i] = delivery.Move{Topic: p.topic, Partition: p.partition, To: at}
		out.Moves[i] = client.KafkaOffsetMove{Topic: p.topic, Partition: p.partition, From: before[p], To: at.Offset}
		return err
	})...)
	switch {
	case err != nil:
		return nil, fmt.Errorf("no offset was moved: %w", err)
	case r.To.DryRun:
		return out, nil
	}
	if err := in.groups.queues.Move(ctx, name, moves); err != nil {
		return nil, fmt.Errorf("%w: some offsets may have moved: %s", ringactor.ErrUnknownOutcome, err.Error())
	}
	return out, nil
}

func (in *Inspector) readShareGroup(ctx context.Context, name string) (*delivery.Queue, error) {
	a, err := in.groups.ask(ctx, name, &groupspb.Describe{})
	switch {
	case err != nil:
		return nil, explainRead(name, err)
	case a.ShareGroup == nil:
		return nil, fmt.Errorf("%w: %q is no share group, and so has no dead records", ringactor.ErrInvalid, name)
	}
	return in.readQueue(ctx, name)
}

// Dead returns a page of a share group's dead records.
func (in *Inspector) Dead(ctx context.Context, name, from string) (*client.DeadRecords, error) {
	q, err := in.readShareGroup(ctx, name)
	if err != nil {
		return nil, err
	}
	return in.groups.queues.Dead(ctx, q, from)
}

// Decide retries or drops dead records of a share group, also while it has members.
func (in *Inspector) Decide(ctx context.Context, name string, d client.DecideDead) (*client.DeadDecided, error) {
	q, err := in.readShareGroup(ctx, name)
	if err != nil {
		return nil, err
	}
	return in.groups.queues.Decide(ctx, q, d)
}

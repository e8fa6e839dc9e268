package kafkagroups

import (
	"context"
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// maxNamedPartitions is how many uncommitted partitions of each topic a group's summary names.
const maxNamedPartitions = 10

// bounds are the offsets at which a log starts and ends.
type bounds struct {
	start, end uint64
	isKnown    bool
	// isNew means that the log has yet to open, so that it has no events.
	isNew bool
}

// mayHaveEvents is true unless the log is known to be empty.
func (b bounds) mayHaveEvents() bool { return !b.isNew && (!b.isKnown || b.start < b.end) }

// standing is what a survey has found out about a group, beside what operators see.
type standing struct {
	// progress is the sum of its offsets, which changes with nearly every commit that moves one.
	progress uint64
	// backlog is its lag if it begins at the start of the uncommitted partitions that its members have. It may never
	// read the other ones, as when its client assigns partitions to itself.
	backlog uint64
	// unassigned counts its partitions of unknown lag that have neither an offset nor a member.
	unassigned int
	// spent counts its offsets that lie before the starts of their logs.
	spent int
}

// measure fills in the topics and the lags of groups from their partitions. It waits for the logs until ctx ends.
func (s *survey) measure(ctx context.Context, groups []client.KafkaGroup) {
	for i := range groups {
		g := &groups[i]
		for _, p := range g.Partitions {
			if len(g.Topics) == 0 || g.Topics[len(g.Topics)-1] != p.Topic {
				g.Topics = append(g.Topics, p.Topic)
				s.logBounds[p.Topic] = nil
			}
			if p.Committed.After(g.LastCommit) {
				g.LastCommit = p.Committed
			}
		}
	}
	s.readBounds(ctx)
	for i := range groups {
		g := &groups[i]
		var st standing
		rest := g.Partitions
		for _, name := range g.Topics {
			count := slices.IndexFunc(rest, func(p client.KafkaGroupPartition) bool { return p.Topic != name })
			if count < 0 {
				count = len(rest)
			}
			in := s.measureTopic(name, rest[:count], &st)
			rest = rest[count:]
			g.TopicLags = append(g.TopicLags, in)
			g.Lag += in.Lag
			g.Unknown += in.Unknown
			g.Uncommitted += in.Uncommitted
		}
		s.noteDisplaced(ctx, g)
		s.noteRestores(ctx, g)
		s.standings[g.Name] = st
		s.isSpent[g.Name] = g.Problem == "" && g.Stopped == "" && st.spent == len(g.Partitions)
	}
}

// readBounds asks all partitions of the topics in logBounds, because a group's lag isn't exact while any of them has
// events but no offset.
func (s *survey) readBounds(ctx context.Context) {
	var places []topicPartition
	for _, name := range slices.Sorted(maps.Keys(s.logBounds)) {
		t := s.topics[name]
		if !t.Tracked {
			continue
		}
		all := make([]bounds, len(t.Partitions))
		for i := range t.Partitions {
			p := &t.Partitions[i]
			all[i].isNew = p.State == topic.Starting
			if p.Leader != 0 {
				places = append(places, topicPartition{name, p.Key.Partition})
			}
		}
		s.logBounds[name] = all
	}
	s.forEach(places, func(i int) error {
		p := places[i]
		start, end, err := s.logs.Bounds(ctx, p.topic, p.partition)
		b := &s.logBounds[p.topic][p.partition]
		b.start = start.Offset
		b.end = end.Offset
		b.isKnown = err == nil
		return nil
	})
}

// measureTopic sets the lags in a group's rows for one topic, and returns their sum.
func (s *survey) measureTopic(name string, rows []client.KafkaGroupPartition, st *standing) client.KafkaTopicLag {
	out, logs := client.KafkaTopicLag{Topic: name}, s.logBounds[name]
	for i := range rows {
		row := &rows[i]
		if row.Offset == nil {
			continue
		}
		st.progress += *row.Offset
		if int(row.Partition) >= len(logs) || !logs[row.Partition].isKnown {
			out.Unknown++
			continue
		}
		b := logs[row.Partition]
		row.Lag = new(b.end - min(max(*row.Offset, b.start), b.end))
		out.Lag += *row.Lag
		st.backlog += *row.Lag
		if *row.Offset < b.start {
			st.spent++
		}
	}
	// Only the group's clients know whether they begin at the start or at the end of a partition without an offset.
	for partition, b := range logs {
		hasRow := len(rows) > 0 && int(rows[0].Partition) == partition
		isCommitted := hasRow && rows[0].Offset != nil
		if hasRow {
			rows = rows[1:]
		}
		if isCommitted || !b.mayHaveEvents() {
			continue
		}
		out.Unknown++
		if !hasRow {
			st.unassigned++
		}
		if b.isKnown {
			out.Uncommitted++
			if hasRow {
				st.backlog += b.end - b.start
			}
			if len(out.FirstUncommitted) < maxNamedPartitions {
				out.FirstUncommitted = append(out.FirstUncommitted, uint32(partition))
			}
		}
	}
	return out
}

// addUncommittedRows adds the partitions that may have events, but have neither an offset nor a member.
func (s *survey) addUncommittedRows(g *client.KafkaGroup) {
	placeOf := func(p client.KafkaGroupPartition) topicPartition { return topicPartition{p.Topic, p.Partition} }
	compare := func(a, b client.KafkaGroupPartition) int { return comparePartitions(placeOf(a), placeOf(b)) }
	listed := g.Partitions
	for _, name := range g.Topics {
		for partition, b := range s.logBounds[name] {
			row := client.KafkaGroupPartition{Topic: name, Partition: uint32(partition)}
			_, isListed := slices.BinarySearchFunc(listed, row, compare)
			if !isListed && b.mayHaveEvents() && len(g.Partitions) < maxRows {
				g.Partitions = append(g.Partitions, row)
			}
		}
	}
	slices.SortFunc(g.Partitions, compare)
}

package kafkagroups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// A restore or an accepted loss can leave a group past the end of a log. New events then take the offsets of the lost ones,
// and the group would skip them, so it is stopped instead. Kafka's offsets have no epochs, so each commit stores its topic's.

// epochSlack is more than the elections that the committing node may have missed. It is half of what an accepted
// loss adds (metadata's lossEpochGap), and far less than a restore, which raises the epochs to the clock in microseconds.
const epochSlack = 1 << 10

// HighestEpoch returns what a commit stores for a topic with these partitions.
func HighestEpoch(partitions []topic.Partition) (epoch uint64) {
	for i := range partitions {
		epoch = max(epoch, partitions[i].Epoch)
	}
	return epoch
}

// CutAfter returns the earlier of a partition's last restore and its last loss that came after a commit, or 0. All are epochs.
func CutAfter(commit, restore, loss uint64) uint64 {
	for _, cut := range []uint64{min(restore, loss), max(restore, loss)} {
		if cut > commit {
			return cut
		}
	}
	return 0
}

// RestoredOffset is for an offset with a result from [CutAfter]. If the log has been cut off before that offset since the
// commit, it returns where the new events begin. Otherwise it returns the offset itself.
func RestoredOffset(ctx context.Context, logs *topiclog.Client, key topic.Key, cut uint64, o *groupspb.Offset) (int64, error) {
	// No leader had this very epoch, so the log answers with the place up to which its events are older.
	probe := topiclog.Cursor{TopicID: key.TopicID, Epoch: min(o.Epoch+epochSlack, cut), Offset: uint64(o.Offset)}
	_, err := readOne(ctx, logs, key.Topic, key.Partition, probe)
	if lost, isLost := errors.AsType[*topiclog.LostError](err); isLost {
		return min(int64(lost.Next.Offset), o.Offset), nil
	}
	return o.Offset, err
}

// readOne returns a page with the event at a cursor, whatever has become of its transaction. So it never needs the ledger.
func readOne(ctx context.Context, logs *topiclog.Client, name string, partition uint32, at topiclog.Cursor) (topiclog.Page, error) {
	page, _, err := topiclog.RawOf(logs).Fetch(ctx, name, partition, at, kafkabatch.Reading{MaxBytes: 1, WantsAll: true})
	return page, err
}

// enterCluster removes the members that a restore has brought back. Their clients may still run, and would go on from
// positions that the restored logs never reached. Now they have to join again, and read the restored offsets.
func (g group) enterCluster(cluster string) {
	if !g.isFromAnotherCluster(cluster) {
		return
	}
	if g.Cluster != "" {
		g.removeAll(slices.Clone(g.Members))
	}
	g.Cluster = cluster
}

// isFromAnotherCluster is also true for a group that doesn't know its cluster yet.
func (g group) isFromAnotherCluster(present string) bool {
	return present != "" && present != g.Cluster && g.exists()
}

// crossLoss does the same at the first commit after an accepted loss, unless the group has been empty since.
//
// Say that a member has committed 40 and read up to 100, when the log is cut off at 50. The stored offset is still good,
// but the member reads on from 100, and never sees the new records 50 to 99. Its commit fails, and it begins again at 40.
func (g group) crossLoss(who *groupspb.Caller) {
	if g.crossesLoss(who) {
		g.removeAll(slices.Clone(g.Members))
	}
}

func (g group) crossesLoss(who *groupspb.Caller) bool {
	return who.GetGeneration() >= 0 && who.GetCrossedLoss() > g.KnownLoss
}

// noteArrival is called before a member is added.
func (g group) noteArrival(knownLoss uint64) {
	g.IdleSinceMs = 0
	if len(g.Members) == 0 {
		g.KnownLoss = knownLoss
	}
}

// IsDisplaced is for an offset that was committed in another topic with this name, below this topic's RestoreEpoch. It reports
// whether that topic came after this log's events, and before their deletion was undone. The group's own offset is then lost.
func IsDisplaced(ctx context.Context, logs *topiclog.Client, key topic.Key, o *groupspb.Offset) (bool, error) {
	page, err := readOne(ctx, logs, key.Topic, key.Partition, topiclog.Cursor{})
	return len(page.Events) > 0 && page.Events[0].Next.Epoch < o.Epoch, err // a new topic's epochs begin above those of all deleted ones
}

// noteDisplaced says in which partitions a group has lost its offsets to another topic.
func (s *survey) noteDisplaced(ctx context.Context, g *client.KafkaGroup) {
	offsets := s.ofOtherTopics[g.Name]
	places := slices.SortedFunc(maps.Keys(offsets), comparePartitions)
	stops := make([]string, len(places))
	s.forEach(places, func(i int) error {
		at := places[i]
		isDisplaced, err := IsDisplaced(ctx, s.logs, s.topics[at.topic].Partitions[at.partition].Key, offsets[at])
		if isDisplaced {
			stops[i] = fmt.Sprintf("%s/%d", at.topic, at.partition)
		}
		return err
	})
	stops = slices.DeleteFunc(stops, func(text string) bool { return text == "" })
	if len(stops) > 0 {
		g.Stopped = `it waits for "consumers reset --topic", because another topic with the same name has overwritten its offsets in ` + strings.Join(stops, ", ")
	}
}

// noteRestores says in which partitions a restore or a loss has stopped a group. It asks only logs that have just told their bounds.
func (s *survey) noteRestores(ctx context.Context, g *client.KafkaGroup) {
	older := s.beforeRestore[g.Name]
	var places []topicPartition
	for _, p := range g.Partitions {
		if at := (topicPartition{p.Topic, p.Partition}); older[at] != nil && p.Lag != nil {
			places = append(places, at)
		}
	}
	stops := make([]string, len(places))
	s.forEach(places, func(i int) error {
		at, t := places[i], s.topics[places[i].topic]
		p := &t.Partitions[at.partition]
		offset, err := RestoredOffset(ctx, s.logs, p.Key, CutAfter(older[at].Epoch, t.RestoreEpoch, p.LossEpoch), older[at])
		if offset < older[at].Offset {
			stops[i] = fmt.Sprintf("%s/%d at %d", at.topic, at.partition, offset)
		}
		return err
	})
	stops = slices.DeleteFunc(stops, func(text string) bool { return text == "" })
	if len(stops) > 0 {
		g.Stopped = `it is past the end of a log that has lost events, and waits for "consumers reset"; ` +
			"the new events begin in " + strings.Join(stops, ", ")
	}
}

// reportStopped keeps the finding about stopped groups current.
func (st *sessionTracker) reportStopped(groups []client.KafkaGroup) {
	stopped := 0
	for i := range groups {
		if groups[i].Stopped != "" {
			stopped++
		}
	}
	if stopped == st.stoppedGroups {
		return
	}
	st.stoppedGroups = stopped
	p := actors.Problem{Cause: string(client.CauseKafkaGroupStopped)}
	if stopped > 0 {
		p.Message = "a restore or an accepted loss has left " + plural.Of(stopped, "Kafka group") + " past the end of a log, or without its offsets"
		p.NextStep = `"rivven-node consumers list" says where the new events begin, and "consumers reset" moves a group there`
	}
	actors.ReportProblem(st.client.system, p)
}

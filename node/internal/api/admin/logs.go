package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/logwatch"
	"github.com/hupe1980/rivven-cluster/node/internal/health/survey"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// logReportTimeout is how long the nodes may take to report their logs.
const logReportTimeout = 2 * time.Second

// System lets the handlers stand for their node in [topiclog.NewClient].
func (s topicHandlers) System() *actor.ActorSystem { return s.cfg.System }

// askForLogs returns the reports of some nodes in the order of their ids, or with nil those of all members.
func (s topicHandlers) askForLogs(ctx context.Context, q logwatch.Query, nodes []uint64) (reports []logwatch.Report, unanswered []uint64, _ error) {
	members, err := s.cluster.members(ctx)
	if err != nil {
		return nil, nil, err
	}
	byID, all := map[uint64]*membership.Member{}, nodes == nil
	for _, m := range members.GetMembers() {
		byID[m.GetNodeId()] = m
		if all {
			nodes = append(nodes, m.GetNodeId())
		}
	}
	nodes = slices.Compact(slices.Sorted(slices.Values(nodes)))
	ctx, cancel := context.WithTimeout(ctx, logReportTimeout)
	defer cancel()
	answers := make([]*logwatch.Report, len(nodes))
	var asking sync.WaitGroup
	for i, id := range nodes {
		asking.Go(func() { answers[i] = s.askNodeForLogs(ctx, byID[id], q) })
	}
	asking.Wait()
	for i, answer := range answers {
		if answer != nil {
			answer.Node = nodes[i]
			reports = append(reports, *answer)
		} else {
			unanswered = append(unanswered, nodes[i])
		}
	}
	return reports, unanswered, nil
}

// askNodeForLogs returns nil if the node doesn't answer.
func (s topicHandlers) askNodeForLogs(ctx context.Context, m *membership.Member, q logwatch.Query) (report *logwatch.Report) {
	pid := s.cfg.PIDs.Health
	if m.GetNodeId() != s.cfg.Self.ID {
		if !m.Up() {
			return nil
		}
		pid = actor.NewPID(m.GetAddress(), actors.NameHealth)
	}
	query, _ := json.Marshal(q) // it has only strings and numbers
	res, _ := live.Ask(ctx, s.cfg.System, pid, &survey.GetLogs{Query: query})
	if answer, _ := res.(*survey.Logs); json.Unmarshal(answer.GetReport(), &report) != nil {
		return nil
	}
	return report
}

func (s topicHandlers) listLogs(_ http.ResponseWriter, r *http.Request) (*client.Logs, error) {
	p, err := pageOf(r)
	if err != nil {
		return nil, err
	}
	q := logwatch.Query{Prefix: p.prefix, After: p.after, Limit: int(p.limit)}
	reports, unanswered, err := s.askForLogs(r.Context(), q, nil)
	if err != nil {
		return nil, err
	}
	out := logwatch.MergeTopics(q, reports)
	out.Unanswered = unanswered
	return out, nil
}

func (s topicHandlers) getLog(_ http.ResponseWriter, r *http.Request) (*client.TopicLog, error) {
	stale, err := flag(r, "stale")
	if err != nil {
		return nil, err
	}
	from, err := strconv.Atoi(cmp.Or(r.URL.Query().Get("from"), "0"))
	if err != nil || from < 0 || from > metadata.MaxPartitions {
		return nil, invalid("from is %.50q, want the number of a partition", r.URL.Query().Get("from"))
	}
	d, err := s.describeOwn(r, stale)
	if err != nil {
		return nil, err
	}
	log, err := s.describeLog(r.Context(), &d, from, logwatch.MaxPartitions)
	teamOf(r).censorLog(log)
	return log, err
}

func (s topicHandlers) describeLog(ctx context.Context, d *topic.Description, from, count int) (*client.TopicLog, error) {
	out := &client.TopicLog{Partitions: []client.PartitionLog{}}
	if !d.Tracked || from >= len(d.Partitions) {
		return out, nil
	}
	page, nodes := d.Partitions[from:], []uint64{}
	if len(page) > count {
		page, out.Next = page[:count], page[count].Key.Partition
	}
	for i := range page {
		nodes = append(nodes, page[i].Replicas...)
	}
	reports, unanswered, err := s.askForLogs(ctx, logwatch.Query{Topic: d.Name, TopicID: d.ID, From: page[0].Key.Partition, Limit: count}, nodes)
	for i := range page {
		if p, ok := logwatch.MergePartition(page[i].Key.Partition, page[i].Leader, reports); ok {
			out.Partitions = append(out.Partitions, p)
		}
	}
	out.Unanswered = unanswered
	return out, err
}

// logIn returns the partition in the path of a request, unless it is known to be no log. An app's own
// replica would never answer.
func (s topicHandlers) logIn(r *http.Request, trims bool) (topic.Key, error) {
	number, err := partitionIn(r)
	if err != nil {
		return topic.Key{}, err
	}
	d, err := s.topics().Describe(r.Context(), r.PathValue("name"))
	if err != nil {
		return topic.Key{}, topicLookupError(err, "try again")
	}
	if uint64(number) >= uint64(len(d.Partitions)) {
		return topic.Key{}, &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("topic %q has no partition %d", d.Name, number)}
	}
	p := &d.Partitions[number]
	if trims && !(kafkasettings.Topic{Settings: d.Settings}).Deletes() { // its leader refuses too, but a dry run wouldn't ask it
		return p.Key, invalid("topic %q is compacted, and a trim would remove the last values of its keys", d.Name)
	}
	if d.Tracked && p.Leader == 0 {
		return p.Key, nil
	}
	p.Replicas = []uint64{p.Leader} // a silent follower must not delay the request
	log, err := s.describeLog(r.Context(), &d, int(number), 1)
	if err == nil && len(log.Partitions)+len(log.Unanswered) == 0 {
		err = &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("%s/%d is no replicated log, or its leader hasn't opened it yet", d.Name, number)}
	}
	return p.Key, err
}

func (s topicHandlers) trimLog(_ http.ResponseWriter, r *http.Request, decode func(*client.TrimLog) error) (*client.LogTrimmed, error) {
	var in client.TrimLog
	if err := decode(&in); err != nil {
		return nil, err
	}
	if given := slices.DeleteFunc([]bool{in.Offset != nil, in.Before != nil, in.All}, func(set bool) bool { return !set }); len(given) != 1 {
		return nil, invalid("want exactly one of offset, before and all")
	}
	if in.DryRun {
		noteHarmless(r)
	}
	key, err := s.logIn(r, true)
	if err != nil {
		return nil, err
	}
	ctx, logs := r.Context(), topiclog.NewClient(s)
	start, cut, err := logs.Bounds(ctx, key.Topic, key.Partition)
	switch {
	case err != nil:
	case in.Before != nil:
		cut, err = logs.Seek(ctx, key.Topic, key.Partition, *in.Before)
	case in.Offset != nil && *in.Offset > cut.Offset:
		err = invalid("offset is %d, but the log ends at %d: nothing was removed", *in.Offset, cut.Offset)
	case in.Offset != nil:
		cut = topiclog.Cursor{TopicID: cut.TopicID, Offset: *in.Offset}
	}
	if in.DryRun {
		cut.Offset = max(cut.Offset, start.Offset)
	} else if err == nil {
		cut, err = logs.Trim(ctx, key.Topic, key.Partition, cut)
	}
	if err != nil {
		return nil, logError(err)
	}
	return &client.LogTrimmed{Partition: key.Partition, Start: cut.Offset, Removed: cut.Offset - min(cut.Offset, start.Offset)}, nil
}

func (s topicHandlers) acceptLostEvents(_ http.ResponseWriter, r *http.Request) (none, error) {
	key, err := s.logIn(r, false)
	if err != nil {
		return nil, err
	}
	return nil, logError(topiclog.NewClient(s).AcceptGaps(r.Context(), key.Topic, key.Partition))
}

// logError gives codes to the errors that a log's client only wraps.
func logError(err error) error {
	for _, known := range []struct {
		is   error
		code client.Code
	}{
		{partition.ErrUnknownOutcome, client.CodeUnknownOutcome}, {partition.ErrNotFound, client.CodeNotFound}, {partition.ErrCursorLost, client.CodeRefused},
		{partition.ErrInvalid, client.CodeInvalid}, {partition.ErrBusy, client.CodeBusy}, {context.DeadlineExceeded, client.CodeUnavailable},
	} {
		if errors.Is(err, known.is) {
			return &client.Error{Code: known.code, Message: err.Error(), Cause: err}
		}
	}
	return err
}

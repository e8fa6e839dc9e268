package admin

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/health/diagnose"
	"github.com/hupe1980/rivven-cluster/node/internal/health/survey"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	leaderTimeout = 2 * time.Second // for finding the groups that a node leads
	leaderWorkers = 32
)

func (s kindHandlers) listKinds(_ http.ResponseWriter, r *http.Request) (*client.Kinds, error) {
	p, err := pageOf(r)
	if err != nil {
		return nil, err
	}
	// Only a kind that is splitting makes the list ask other nodes.
	observe := sync.OnceValue(func() *survey.View { return s.cluster.overview(r.Context()).view })
	splitProblem := func(k *metadata.KindView) string {
		if view := observe(); view != nil {
			return view.SplitProblem(k)
		}
		return ""
	}
	out := client.Kinds{Kinds: []client.KindStatus{}, More: true}
	for out.More && len(out.Kinds) == 0 { // the query knows no prefix
		list, err := backend.Query[*metadata.KindList](r.Context(), s.backend, &metadata.ListKinds{After: p.after, Limit: p.limit}, p.stale)
		if err != nil {
			return nil, err
		}
		out.More = list.GetMore()
		for _, k := range list.GetKinds() {
			p.after = k.GetKind().GetName()
			if strings.HasPrefix(p.after, p.prefix) {
				kind := kindStatusOf(k)
				if kind.Splitting > 0 && !p.stale {
					kind.SplitProblem = splitProblem(k)
				}
				out.Kinds = append(out.Kinds, kind)
			} else if p.after > p.prefix {
				out.More = false
			}
		}
	}
	return &out, nil
}

func kindStatusOf(k *metadata.KindView) client.KindStatus {
	out := client.KindStatus{
		Name: k.GetKind().GetName(), Type: strings.ToLower(strings.TrimPrefix(k.GetKind().GetType().String(), "KIND_TYPE_")),
		ReplicationFactor: k.GetKind().GetReplicationFactor(), AutoSplit: k.GetKind().GetAutoSplit(),
	}
	for _, p := range k.GetPartitions() {
		if out.Partitions++; p.GetFilling() {
			out.Splitting++
		}
		if p.GetSettledVersion() < p.GetVersion() {
			out.Moving++
		}
	}
	out.Splitting += max(k.GetKind().GetMinPartitions(), out.Partitions) - out.Partitions
	return out
}

// namedKind reads the kind that the path names.
func (s kindHandlers) namedKind(r *http.Request, stale bool) (*metadata.KindView, error) {
	name := r.PathValue("name")
	if err := metadata.ValidKindName(name); err != nil {
		return nil, err
	}
	return backend.Query[*metadata.KindView](r.Context(), s.backend, &metadata.GetKind{Name: name}, stale)
}

func (s kindHandlers) getKind(_ http.ResponseWriter, r *http.Request) (*client.Kind, error) {
	stale, err := flag(r, "stale")
	if err != nil {
		return nil, err
	}
	k, err := s.namedKind(r, stale)
	if err != nil {
		return nil, err
	}
	o := s.cluster.overview(r.Context())
	if o.err != nil {
		return nil, o.err
	}
	groups := o.view.Partitions(k.GetKind().GetName())
	out := client.Kind{KindStatus: kindStatusOf(k), PartitionList: make([]client.KindPartition, len(groups))}
	out.Groups, out.SplitProblem = survey.Count(groups), o.view.SplitProblem(k)
	for i, g := range groups {
		out.PartitionList[i] = g.Describe()
	}
	return &out, nil
}

// getPlan returns the moves of replicas that the cluster would make now. With drain=ID, which may be repeated, it plans as if these nodes were draining.
func (s kindHandlers) getPlan(_ http.ResponseWriter, r *http.Request) (*client.Plan, error) {
	request := &partition.GetPlan{}
	for _, text := range r.URL.Query()["drain"] {
		id, err := strconv.ParseUint(text, 10, 64)
		if err != nil || id == 0 {
			return nil, invalid("parameter drain is %q, want the id of a node", text)
		}
		request.Drain = append(request.Drain, id)
	}
	plan, err := s.plan(r, request)
	if err != nil {
		return nil, err
	}
	out := client.Plan{Moves: []client.ReplicaMove{}, More: plan.GetMore(), MissingBytes: plan.GetMissingBytes()}
	if out.BalancePaused, err = s.isBalancePaused(r); err != nil {
		return nil, err
	}
	for _, m := range plan.GetMoves() {
		out.Moves = append(out.Moves, plannedMove(m))
	}
	for _, m := range plan.GetWaiting() {
		out.Waiting = append(out.Waiting, plannedMove(m))
	}
	for _, s := range plan.GetSplits() {
		out.Splits = append(out.Splits, client.Split{Kind: s.GetKind(), Partition: s.GetPartition(), Child: s.GetChild(), Reason: s.GetReason(), Begun: s.GetBegun()})
	}
	return &out, nil
}

func plannedMove(m *partition.ReplicaMove) client.ReplicaMove {
	return client.ReplicaMove{
		Name: m.GetName(), Topic: m.GetTopic(), Partition: m.GetPartition(), Before: append([]uint64{}, m.GetBefore()...), After: append([]uint64{}, m.GetAfter()...),
		Reason: m.GetReason(), Bytes: m.GetBytes(), MissingBytes: m.GetMissingBytes(),
	}
}

// plan asks the partition controller.
func (s kindHandlers) plan(r *http.Request, request *partition.GetPlan) (*partition.Plan, error) {
	plan, err := backend.AskPartitionManager[*partition.Plan](r.Context(), s.backend, request)
	if errors.Is(err, partition.ErrUnknownOutcome) {
		return nil, &client.Error{Code: client.CodeTimeout, Message: "the partition controller did not answer in time: try again", Cause: err}
	}
	return plan, err
}

// deleteKind deletes a kind that no node runs any more. Otherwise it would be created again at once.
func (s kindHandlers) deleteKind(_ http.ResponseWriter, r *http.Request) (none, error) {
	k, err := s.namedKind(r, false)
	if err != nil {
		return nil, err
	}
	if err := spareLedger(r, api.DeleteKind().Spec.Route); err != nil { // the advice below would be wrong
		return nil, err
	}
	name := k.GetKind().GetName()
	nodes, err := backend.Query[*metadata.NodeList](r.Context(), s.backend, &metadata.ListNodes{}, false)
	if err != nil {
		return nil, err
	}
	for _, n := range nodes.GetNodes() {
		if n.GetState() == metadata.NodeAlive && slices.Contains(n.GetKinds(), name) {
			return nil, &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("node %d runs kind %s and would create it again: start the nodes without the kind first", n.GetNodeId(), name)}
		}
	}
	if _, err := backend.Propose[*metadata.KindChanged](r.Context(), s.backend, &metadata.DeleteKind{Name: name, Id: k.GetKind().GetId()}); err != nil {
		return nil, err
	}
	return nil, nil
}

// getExplanation says why the replicas of a kind or topic are where they are, and which will move next.
func (s kindHandlers) getExplanation(_ http.ResponseWriter, r *http.Request) (*client.Explanation, error) {
	name := r.PathValue("name")
	if err := metadata.ValidTopicName(name); err != nil { // names of kinds are valid names of topics
		return nil, err
	}
	topic, err := flag(r, "topic")
	if err != nil {
		return nil, err
	}
	plan, err := s.plan(r, &partition.GetPlan{})
	if err != nil {
		return nil, err
	}
	o := s.cluster.overview(r.Context())
	if o.err != nil {
		return nil, o.err
	}
	facts := o.view.Facts()
	out := diagnose.Explain(facts, name, topic)
	if out == nil && !topic {
		out = diagnose.Explain(facts, name, true)
	}
	if out == nil {
		return nil, &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("there is no kind or topic %q", name)}
	}
	for _, m := range plan.GetMoves() {
		if m.GetName() != out.Name || m.GetTopic() != out.Topic {
			continue
		}
		i := slices.IndexFunc(out.Partitions, func(p client.PartitionExplanation) bool { return p.Partition == m.GetPartition() })
		if i >= 0 {
			out.Partitions[i].Next, out.Partitions[i].Reason = m.GetAfter(), m.GetReason()
		}
	}
	return out, nil
}

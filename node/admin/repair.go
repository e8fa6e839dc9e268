package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/repair"
)

const (
	repairTimeout = 6 * time.Hour // for a request, with the upload of a backup
	repairWorkers = 4
)

type repairHandlers struct{ *Server }

// repairRun is one request for a repair, or for its plan.
type repairRun struct {
	*Server
	options client.RepairOptions
	apply   bool
	plan    *repair.Plan
	steps   []*repair.Replace // for the first of out.Partitions
	out     client.Repair
}

func (s repairHandlers) planRepair(w http.ResponseWriter, r *http.Request) error {
	return s.repair(w, r, false)
}

func (s repairHandlers) applyRepair(w http.ResponseWriter, r *http.Request) error {
	if confirmed, err := flag(r, "confirm_stopped"); err != nil || !confirmed {
		return invalid("a repair can lose writes: read its plan, stop the lost nodes, and set confirm_stopped")
	}
	return s.repair(w, r, true)
}

func (s repairHandlers) repair(w http.ResponseWriter, r *http.Request, apply bool) error {
	ctx, cancel := context.WithTimeout(r.Context(), repairTimeout)
	defer cancel()
	run, err := s.newRun(ctx, w, r, apply)
	if err != nil {
		return err
	}
	if err := run.chooseReplicas(); err != nil {
		return err
	}
	if r.ContentLength != 0 {
		if err := run.readBackup(r.Body); err != nil {
			return err
		}
	}
	if apply {
		run.carryOut(ctx)
	}
	return s.answer(w, http.StatusOK, run.out)
}

// deleteSetAside deletes the data of replaced groups on all nodes.
func (s repairHandlers) deleteSetAside(w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), 6*s.cfg.RequestTimeout)
	defer cancel()
	run, err := s.newRun(ctx, w, r, false)
	if err != nil {
		return err
	}
	asked := map[uint64]bool{}
	for _, c := range run.plan.SetAside {
		if asked[c.Node] {
			continue
		}
		asked[c.Node] = true
		pid := actor.NewPID(run.plan.State.Node(c.Node).GetAddress(), repair.Name)
		if err := repair.Outcome(live.Ask(ctx, s.cfg.System, pid, &repair.DeleteSetAside{})); err != nil {
			return &client.Error{Code: client.CodeUnavailable, Message: fmt.Sprintf("node %d: %v: try again", c.Node, err)}
		}
	}
	return s.answer(w, http.StatusOK, run.out)
}

func repairOptionsOf(r *http.Request) (o client.RepairOptions, err error) {
	query := r.URL.Query()
	for _, text := range query["lost"] {
		id, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return o, invalid("parameter lost is %.50q, want the id of a node", text)
		}
		o.Lost = append(o.Lost, id)
	}
	if query.Has("group") || query.Has("node") {
		o.Group = query.Get("group")
		if o.Node, err = strconv.ParseUint(query.Get("node"), 10, 64); err != nil || o.Group == "" || r.ContentLength != 0 {
			return o, invalid("a repair from one copy needs its group and the id of its node, and takes no backup")
		}
	}
	if o.Empty, err = flag(r, "empty"); err != nil {
		return o, err
	}
	o.OtherCluster, err = flag(r, "other_cluster")
	return o, err
}

// newRun asks the nodes what they have.
func (s repairHandlers) newRun(ctx context.Context, w http.ResponseWriter, r *http.Request, apply bool) (*repairRun, error) {
	options, err := repairOptionsOf(r)
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	control := http.NewResponseController(w)
	if err := errors.Join(control.SetReadDeadline(deadline), control.SetWriteDeadline(deadline.Add(time.Minute))); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return nil, err
	}
	plan, err := backend.AskReplica[*repair.Plan](ctx, s.backend, s.cfg.System.NewLocalPID(repair.Name), &repair.MakePlan{Lost: options.Lost, Reserve: apply})
	if err == nil {
		err = plan.Err
	}
	switch {
	case errors.Is(err, repair.ErrRefused):
		return nil, &client.Error{Code: client.CodeRefused, Message: err.Error()}
	case err != nil:
		return nil, &client.Error{Code: client.CodeUnavailable, Message: fmt.Sprintf("a repair needs the metadata, nothing has changed: %v", err)}
	}
	run := &repairRun{Server: s.Server, options: options, apply: apply, plan: plan}
	run.out = client.Repair{Partitions: []client.PartitionRepair{}, SetAside: []client.SetAsideCopy{}}
	for _, h := range plan.SetAside {
		run.out.SetAside = append(run.out.SetAside, client.SetAsideCopy{
			Group: h.Copy.GetGroup(), Node: h.Node, Term: h.Copy.GetLastTerm(), Index: h.Copy.GetLastIndex(), Bytes: h.Copy.GetBytes(),
		})
	}
	return run, nil
}

// chooseReplicas plans the repair as it is without a backup.
func (r *repairRun) chooseReplicas() error {
	if r.options.Group != "" {
		from, err := r.plan.Unused(r.options.Group, r.options.Node)
		if err != nil {
			return &client.Error{Code: client.CodeRefused, Message: err.Error()}
		}
		r.add(repair.Lost{Partition: r.plan.PartitionOf(r.options.Group), Best: from})
		return nil
	}
	for _, lost := range r.plan.Lost {
		r.add(lost)
	}
	for _, p := range r.plan.Undecided {
		r.out.Partitions = append(r.out.Partitions, client.PartitionRepair{
			Kind: p.GetKind(), Partition: p.GetPartition(), Source: client.RepairNone,
			Problem: "unknown whether it has a quorum, because its replicas change or don't run: try again",
		})
	}
	return nil
}

func (r *repairRun) add(lost repair.Lost) {
	out := client.PartitionRepair{Kind: lost.Partition.GetKind(), Partition: lost.Partition.GetPartition(), Node: lost.Best.Node}
	switch {
	case lost.Best.Copy != nil:
		out.Source, out.Index = client.RepairFromReplica, lost.Best.Copy.GetLastIndex()
		out.MayLose = fmt.Sprintf("writes that had not reached node %d", lost.Best.Node)
	case r.options.Empty:
		out.Source, out.MayLose = client.RepairEmpty, "all its state"
	default:
		out.Source, out.Node = client.RepairNone, 0
		out.Problem = "no copy is left: give a backup that has it, or let it start empty"
	}
	r.steps = append(r.steps, &repair.Replace{Plan: r.plan, Partition: lost.Partition, From: lost.Best})
	r.out.Partitions = append(r.out.Partitions, out)
}

// carryOut repairs the partitions that have a source. One that fails doesn't stop the others.
func (r *repairRun) carryOut(ctx context.Context) {
	slots := make(chan struct{}, repairWorkers)
	var running sync.WaitGroup
	for i, step := range r.steps {
		out := &r.out.Partitions[i]
		if out.Source == client.RepairNone {
			continue
		}
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			err := ctx.Err()
			if err == nil {
				err = repair.Outcome(live.Ask(ctx, r.cfg.System, r.cfg.System.NewLocalPID(repair.Name), step))
			}
			if err != nil {
				out.Problem = err.Error()
			}
		})
	}
	running.Wait()
}

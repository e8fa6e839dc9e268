package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/repair"
	"github.com/hupe1980/rivven-cluster/node/recovery"
)

const repairTimeout = 6 * time.Hour // for a request, with the upload of a backup

type repairHandlers struct{ *parts }

func (s repairHandlers) planRepair(w http.ResponseWriter, r *http.Request) (*client.Repair, error) {
	return s.repair(w, r, false)
}

func (s repairHandlers) applyRepair(w http.ResponseWriter, r *http.Request) (*client.Repair, error) {
	if confirmed, err := flag(r, "confirm_stopped"); err != nil || !confirmed {
		return nil, invalid("a repair can lose writes: read its plan, stop the lost nodes, and set confirm_stopped")
	}
	return s.repair(w, r, true)
}

func (s repairHandlers) repair(w http.ResponseWriter, r *http.Request, apply bool) (*client.Repair, error) {
	ctx, cancel := context.WithTimeout(r.Context(), repairTimeout)
	defer cancel()
	_, run, err := s.newRun(ctx, w, r, apply)
	if err != nil {
		return nil, err
	}
	if r.ContentLength != 0 {
		if err := run.ReadBackup(r.Body, s.cfg.Self.ClusterID(), s.cfg.Store.Files); err != nil {
			return nil, repairError(err)
		}
	}
	if apply {
		if err := repair.Outcome(live.Ask(ctx, s.cfg.System, s.cfg.System.NewLocalPID(repair.Name), &repair.Apply{Run: run, Cancelled: ctx.Err})); err != nil {
			return nil, &client.Error{Code: client.CodeUnknownOutcome, Message: fmt.Sprintf("the repair was interrupted, repeat it: %v", err)}
		}
	}
	return new(run.Report()), nil
}

// deleteSetAside deletes the data of replaced groups on all nodes.
func (s repairHandlers) deleteSetAside(w http.ResponseWriter, r *http.Request) (*client.Repair, error) {
	ctx, cancel := context.WithTimeout(r.Context(), 6*s.cfg.RequestTimeout)
	defer cancel()
	plan, run, err := s.newRun(ctx, w, r, false)
	if err != nil {
		return nil, err
	}
	asked := map[uint64]bool{}
	for _, c := range plan.SetAside {
		if asked[c.Node] {
			continue
		}
		asked[c.Node] = true
		pid := actor.NewPID(plan.State.Node(c.Node).GetAddress(), repair.Name)
		if err := repair.Outcome(live.Ask(ctx, s.cfg.System, pid, &repair.DeleteSetAside{})); err != nil {
			return nil, &client.Error{Code: client.CodeUnknownOutcome, Message: fmt.Sprintf("some copies may be deleted, but node %d has failed: %v: try again", c.Node, err)}
		}
	}
	out := run.Report()
	out.Partitions = out.Partitions[:0]
	return &out, nil
}

func repairOptionsOf(r *http.Request) (o client.RepairOptions, err error) {
	query := parametersOf(r)
	for _, text := range query.Values["lost"] {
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
	o.Empty = query.flag("empty")
	o.OtherCluster = query.flag("other_cluster")
	return o, query.err
}

// newRun asks the nodes what they have.
func (s repairHandlers) newRun(ctx context.Context, w http.ResponseWriter, r *http.Request, apply bool) (*repair.Plan, *repair.Run, error) {
	options, err := repairOptionsOf(r)
	if err != nil {
		return nil, nil, err
	}
	deadline, _ := ctx.Deadline()
	control := http.NewResponseController(w)
	if err := errors.Join(control.SetReadDeadline(deadline), control.SetWriteDeadline(deadline.Add(time.Minute))); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return nil, nil, err
	}
	plan, err := backend.AskReplica[*repair.Plan](ctx, s.backend, s.cfg.System.NewLocalPID(repair.Name), &repair.MakePlan{Lost: options.Lost, Reserve: apply, Group: options.Group})
	if err == nil {
		err = plan.Err
	}
	switch {
	case errors.Is(err, repair.ErrRefused):
		return nil, nil, repairError(err)
	case err != nil:
		return nil, nil, &client.Error{Code: client.CodeUnavailable, Message: fmt.Sprintf(
			`a repair needs the metadata, nothing has changed: %v; if the majority of its voters is lost for good, see "recover --help"`, err)}
	}
	run, err := repair.NewRun(plan, repair.Options{OtherCluster: options.OtherCluster, Empty: options.Empty, Group: options.Group, Node: options.Node})
	return plan, run, repairError(err)
}

// repairError tells the operator's faults from those of the node.
func repairError(err error) error {
	switch {
	case errors.Is(err, repair.ErrRefused):
		return &client.Error{Code: client.CodeRefused, Message: err.Error()}
	case errors.Is(err, recovery.ErrDamaged), errors.Is(err, recovery.ErrNewerFormat):
		return invalid("nothing has changed: %v", err)
	}
	return err
}

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/coord"
)

// The keys. Those of workers and assignments end with the worker's lease.
const (
	root     = "jobs/"
	todo     = root + "todo/"     // + job: its input
	workers  = root + "workers/"  // + id of the lease: the worker's name
	assigned = root + "assigned/" // + id of the lease: the job that the worker runs
	results  = "results/"         // + job: its output
	election = root + "scheduler"
)

// follow calls step with the keys under a prefix, and again after each change. Reading all keys again
// is simple, and fast enough for some thousands.
func (m member) follow(ctx context.Context, prefix string, step func([]coord.Entry) error) error {
	for {
		entries, revision, err := m.cluster.List(ctx, prefix)
		if err != nil {
			return err
		}
		if err := step(entries); err != nil {
			return err
		}
		for _, err := range m.cluster.Watch(ctx, prefix, revision) {
			if err != nil && !errors.Is(err, coord.ErrHistoryLost) {
				return err
			}
			break
		}
	}
}

// schedule waits to be elected, and then gives each idle worker a job that nobody has.
func (m member) schedule(ctx context.Context, lease *coord.Lease) error {
	leader, err := lease.Campaign(ctx, election, []byte(m.name))
	if err != nil {
		return err
	}
	return m.follow(ctx, root, func(entries []coord.Entry) error {
		jobs, idle := unassigned(entries)
		for i := range min(len(jobs), len(idle)) {
			_, err := m.cluster.Txn(ctx, coord.Txn{
				If:   []coord.Condition{leader.Held()}, // a deposed scheduler assigns nothing
				Then: []coord.Op{coord.PutWithLease(fmt.Sprint(assigned, idle[i]), []byte(jobs[i]), idle[i])},
			})
			if err != nil && !errors.Is(err, coord.ErrLeaseEnded) { // that of the worker
				return err
			}
		}
		return nil
	})
}

// unassigned returns the jobs without a worker, and the leases of the workers without a job.
func unassigned(entries []coord.Entry) (jobs []string, idle []uint64) {
	taken, busy := map[string]bool{}, map[uint64]bool{}
	for _, e := range entries {
		if job, ok := strings.CutPrefix(e.Key, todo); ok {
			jobs = append(jobs, job)
		} else if strings.HasPrefix(e.Key, workers) {
			idle = append(idle, e.Lease)
		} else if strings.HasPrefix(e.Key, assigned) {
			taken[string(e.Value)], busy[e.Lease] = true, true
		}
	}
	jobs = slices.DeleteFunc(jobs, func(job string) bool { return taken[job] })
	return jobs, slices.DeleteFunc(idle, func(lease uint64) bool { return busy[lease] })
}

// work registers a worker, and runs the jobs that are assigned to it.
func (m member) work(ctx context.Context, lease *coord.Lease) error {
	if _, err := lease.Put(ctx, fmt.Sprint(workers, lease.ID()), []byte(m.name)); err != nil {
		return err
	}
	own := fmt.Sprint(assigned, lease.ID())
	return m.follow(ctx, own, func(entries []coord.Entry) error {
		if len(entries) == 0 || entries[0].Key != own {
			return nil
		}
		return m.finish(ctx, entries[0])
	})
}

// finish runs a job, and stores its result if the assignment still exists. A worker that was paused
// for longer than its lease has lost it, so a job may run twice, but has one result.
func (m member) finish(ctx context.Context, assignment coord.Entry) error {
	name := string(assignment.Value)
	job, err := m.cluster.Get(ctx, todo+name)
	if errors.Is(err, coord.ErrNotFound) { // somebody has withdrawn it
		return m.cluster.Delete(ctx, assignment.Key)
	}
	if err != nil {
		return err
	}
	output, err := m.run(ctx, string(job.Value))
	if err != nil {
		return err
	}
	_, err = m.cluster.Txn(ctx, coord.Txn{
		If:   []coord.Condition{coord.HasRevision(assignment.Key, assignment.Revision), coord.HasRevision(job.Key, job.Revision)},
		Then: []coord.Op{coord.Put(results+name, []byte(output)), coord.Delete(job.Key), coord.Delete(assignment.Key)},
	})
	return err
}

package routesuite

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/dbos-inc/dbos-transact-golang/dbos"
	restate "github.com/restatedev/sdk-go"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit/versus/localpostgres"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	steps3     = "steps3/64"
	dbosSystem = "dbos"

	runSteps   = 3
	runCallers = 64

	// distantConnections is enough for all callers and for DBOS itself. A commit occupies a connection for a round trip.
	distantConnections = "80"
)

// WorkflowSuite returns the suite "workflow".
func WorkflowSuite() runner.Suite {
	measures := map[string]runner.Measure{rivven: measure}
	peer := runner.System{Name: dbosSystem, Modules: []string{"github.com/dbos-inc/dbos-transact-golang", "github.com/jackc/pgx/v5"}}
	if err := localpostgres.Find(); err != nil {
		peer.Settings = "left out: " + err.Error()
	} else {
		peer.Version, measures[dbosSystem] = localpostgres.Version, measureDBOS
		peer.Settings = "the library in the process of the callers, without a queue, with its default of 20 connections, because 64 are no faster; " + localpostgres.Settings()
	}
	other, found := describeRestate("a workflow")
	if found {
		measures[restateSystem] = measureIsolated
	}
	return runner.Suite{
		Name: "workflow", Process: runner.Jobs(process), For: 5 * time.Second, QuickFor: 2 * time.Second,
		AtDistance: "the callers are one round trip from every server; DBOS runs beside the primary with " + distantConnections +
			" connections, and is called over HTTP; Restate's workflow runs beside its servers",
		Systems: []runner.System{{
			Name: rivven, Modules: []string{"github.com/hupe1980/rivven-cluster", "go.etcd.io/raft/v3", "go.etcd.io/bbolt"},
			Settings: "defaults: workflow.Define with 3 replicas, mutual TLS 1.3 between nodes; the callers use Execute on a fourth node, which has no replica",
		}, peer, other},
		Cases: []runner.Case{{Name: steps3, Unit: "per second", Measure: measures,
			Limits: []runner.Limit{{Against: dbosSystem, AtLeast: 2}, {Against: restateSystem, AtLeast: 10}}}},
	}
}

// execute starts a run and waits for its result. Each step adds 1 to the input.
type execute func(ctx context.Context, id string, input int64) (int64, error)

// runLoad lets callers execute one run after the other. The value is the number of runs per second.
func runLoad(ctx context.Context, run execute, w runner.Window) (runner.Sample, error) {
	var runs atomic.Int64
	next := func(int) error {
		input := runs.Add(1)
		result, err := run(ctx, fmt.Sprint("run", input), input)
		if err == nil && result != input+runSteps {
			err = fmt.Errorf("run %d has the result %d", input, result)
		}
		return err
	}
	starting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := runner.Until(starting, func() error { return runner.Together(runCallers, next) }); err != nil {
		return runner.Sample{}, err
	}
	return w.Run(runCallers, next)
}

var (
	step       = ringactor.DefineActivity[int64, int64]("Step")
	threeSteps = workflow.Define("steps", func(w *workflow.Run, number int64) (_ int64, err error) {
		for i := 0; i < runSteps && err == nil; i++ {
			number, err = workflow.Do(w, step, number).Get()
		}
		return number, err
	})
)

func workflowKind() ringactor.Kind {
	return threeSteps.With(step.Implement(func(_ context.Context, _ string, number int64) (int64, error) { return number + 1, nil }))
}

// startRuns is job.start for the client of the suite.
func (j job) startRuns(ctx context.Context) (execute, error) {
	switch j.System {
	case dbosSystem:
		run, err := startDBOS(context.WithoutCancel(ctx), j.Database)
		if err != nil || !j.IsFar {
			return run, err
		}
		return behindHTTP(run)
	case restateSystem:
		return executeAt(j.HTTP...), nil
	}
	n, err := joinNode(ctx, j, workflowKind())
	return func(ctx context.Context, id string, input int64) (int64, error) {
		return threeSteps.Execute(ctx, n, id, input)
	}, err
}

// executeAt sends the runs to HTTP servers in turn.
func executeAt(addresses ...string) execute {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: runCallers}}
	return func(ctx context.Context, id string, input int64) (int64, error) {
		body, err := fetch(ctx, client, http.MethodPost, "http://"+addresses[int(input)%len(addresses)]+"/steps/"+id+"/run", fmt.Sprint(input))
		if err != nil {
			return 0, err
		}
		return strconv.ParseInt(string(body), 10, 64)
	}
}

// behindHTTP puts a link between a library and its callers, who then pay one round trip, as with the other systems.
func behindHTTP(run execute) (execute, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	routes := http.NewServeMux()
	routes.HandleFunc("POST /steps/{id}/run", func(w http.ResponseWriter, r *http.Request) {
		var number int64
		err := json.NewDecoder(r.Body).Decode(&number)
		if err == nil {
			number, err = run(r.Context(), r.PathValue("id"), number)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_, _ = fmt.Fprint(w, number)
	})
	go func() { _ = http.Serve(listener, routes) }() // the callers report a server that has ended
	return executeAt(listener.Addr().String()), nil
}

func restateWorkflow() restate.ServiceDefinition {
	run := func(ctx restate.WorkflowContext, number int64) (int64, error) {
		for range runSteps {
			next, err := restate.Run(ctx, func(restate.RunContext) (int64, error) { return number + 1, nil })
			if err != nil {
				return 0, err
			}
			number = next
		}
		return number, nil
	}
	return restate.NewWorkflow("steps", restate.WithJournalRetention(0)).Handler("run", restate.NewWorkflowHandler(run))
}

func dbosWorkflow(ctx dbos.Context, number int64) (_ int64, err error) {
	for i := 0; i < runSteps && err == nil; i++ {
		number, err = dbos.RunAsStep(ctx, func(context.Context) (int64, error) { return number + 1, nil }, dbos.WithStepName("step"))
	}
	return number, err
}

func startDBOS(ctx context.Context, url string) (execute, error) {
	app, err := dbos.NewContext(ctx, dbos.Config{
		AppName: "versus", ApplicationVersion: "1", DatabaseURL: url, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return nil, err
	}
	dbos.RegisterWorkflow(app, dbosWorkflow)
	return func(_ context.Context, id string, input int64) (int64, error) {
		run, err := dbos.RunWorkflow(app, dbosWorkflow, input, dbos.WithWorkflowID(id))
		if err != nil {
			return 0, err
		}
		return run.GetResult()
	}, dbos.Launch(app)
}

// measureDBOS starts PostgreSQL and the client, in which the workflows run.
func measureDBOS(ctx context.Context, r runner.Round) (runner.Sample, error) {
	database, err := localpostgres.Start(ctx)
	if err != nil {
		return runner.Sample{}, err
	}
	defer database.Stop()
	client := job{System: r.System, Case: r.Case, For: r.For, Number: servers, Database: database.URL, Processes: database.Processes()}
	if r.Distance.IsFar() {
		client.IsFar, client.Database = true, database.NearURL+"&pool_max_conns="+distantConnections
	}
	return runner.SampleOf(runner.Start(ctx, r, runner.Job(client)))
}

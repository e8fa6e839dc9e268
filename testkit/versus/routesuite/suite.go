package routesuite

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/testkit/versus/localnodes"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	rivven        = "rivven"
	onePartition  = "rivven-one-partition"
	sixteen       = "rivven-16-partitions"
	plainValues   = "rivven-plain-go"
	noTransfer    = "rivven-without-transfer"
	protoCluster  = "protoactor-cluster"
	grainRedis    = "grain+redis"
	grainPostgres = "grain+postgres"
	natsSystem    = "nats"
	restateSystem = "restate"
)

const (
	durable1   = "durable/1"
	durable64  = "durable/64"
	http1      = "http/1"
	http64     = "http/64"
	http512    = "http/512"
	transfer64 = "transfer/64"
	request1   = "request/1"
	request64  = "request/64"
	singleton  = "singleton-after-kill"
	afterKill  = "unavailable-after-kill"
	afterCut   = "unavailable-after-cut"
)

// ready is the line that a server prints once it serves keys.
const ready = "ready"

// servers is how many processes serve keys.
const servers = 3

const clusterSettings = "cluster.Configure with its defaults, disthash, automanaged with a refresh each second, as in the project's examples; no TLS"

// Suite returns the suite "route".
func Suite() runner.Suite {
	actorPath := "github.com/asynkron/protoactor-go"
	partitions := numbers().Partitions // the system with the same number would only repeat rivven
	systems := []runner.System{
		{Name: rivven, Modules: []string{"github.com/hupe1980/rivven-cluster", actorPath, "go.etcd.io/raft/v3", "go.etcd.io/bbolt"},
			Settings: fmt.Sprintf("defaults: ringactor.Durable, whose partitions are %d at first,", partitions) +
				" with 3 replicas, each synced to disk by a majority before the answer; in request, ringactor.Actors with 16 partitions; in http, behind ringactor.Handler; mutual TLS 1.3 between nodes"},
		{Name: protoCluster, Modules: []string{actorPath},
			Settings: clusterSettings + "; state in memory only, lost with its node"},
		{Name: grainRedis, Modules: []string{actorPath, "github.com/redis/go-redis/v9"},
			Settings: "as protoactor-cluster; SET before the answer; one server with appendonly yes, appendfsync always, without snapshots"},
		{Name: grainPostgres, Modules: []string{actorPath, "github.com/jackc/pgx/v5"},
			Settings: "as protoactor-cluster; INSERT … ON CONFLICT DO UPDATE before the answer, up to 64 connections a node; one server with fsync and synchronous_commit on"},
	}
	restate, hasRestate := describeRestate("a virtual object")
	systems = append(systems, describeNATS(), restate,
		runner.System{Name: onePartition, Modules: []string{"github.com/hupe1980/rivven-cluster"}, OnRequest: partitions == 1,
			Settings: "as rivven, with ringactor.Partitions(1), so that all requests share the same entries and syncs"},
		runner.System{Name: sixteen, Modules: []string{"github.com/hupe1980/rivven-cluster"}, OnRequest: partitions == 16,
			Settings: "as rivven, with ringactor.Partitions(16), so that fewer requests share an entry"},
		runner.System{Name: plainValues, Modules: []string{"github.com/hupe1980/rivven-cluster"},
			Settings: "as rivven, with ringactor.Define: the state, the request and the answer are structs with one number, as JSON"},
		runner.System{Name: noTransfer, Modules: []string{"github.com/hupe1980/rivven-cluster"},
			Settings: "as rivven in durable/64, beside the same requests when each also sends a message to another key"})
	measures := map[string]runner.Measure{rivven: measure, protoCluster: measure}
	for i, s := range systems {
		d, ok := databases[s.Name]
		if !ok {
			continue
		}
		if err := d.find(); err != nil {
			systems[i].Settings = "left out: " + err.Error()
			continue
		}
		systems[i].Version = d.version
		measures[s.Name] = measure
	}
	throughput := maps.Clone(measures)
	throughput[onePartition], throughput[sixteen], throughput[plainValues] = measure, measure, measure
	overHTTP := map[string]runner.Measure{rivven: measure, onePartition: measure, sixteen: measure, natsSystem: measure}
	if hasRestate {
		overHTTP[restateSystem] = measureIsolated
	}
	besideCluster := map[string]runner.Measure{rivven: measure, protoCluster: measure}
	return runner.Suite{Name: "route", Process: runner.Jobs(process), Systems: systems, Cases: []runner.Case{
		{Name: durable1, Unit: "µs", Measure: measures},
		{Name: durable64, Unit: "per second", Measure: throughput,
			Limits: []runner.Limit{{Against: grainRedis, AtLeast: 1.5}, {Against: grainPostgres, AtLeast: 3}, {Against: plainValues, AtMost: 1 / 0.8}}},
		{Name: http1, Unit: "µs", Measure: overHTTP, Limits: []runner.Limit{{Against: natsSystem, AtMost: 1}}},
		{Name: http64, Unit: "per second", Measure: overHTTP,
			Limits: []runner.Limit{{Against: natsSystem, AtLeast: 1.25}, {Against: restateSystem, AtLeast: 10}}},
		{Name: http512, Unit: "per second", Measure: overHTTP},
		{Name: request1, Unit: "µs", Measure: besideCluster},
		{Name: request64, Unit: "per second", Measure: besideCluster, Limits: []runner.Limit{{Against: protoCluster, AtLeast: 1}}},
		{Name: singleton, Unit: "ms", Measure: map[string]runner.Measure{rivven: measure}},
		{Name: transfer64, Unit: "per second", Measure: map[string]runner.Measure{rivven: measure, noTransfer: measure},
			Limits: []runner.Limit{{Against: noTransfer, AtLeast: 0.4}}},
		{Name: afterKill, Unit: "ms", Measure: besideCluster, Limits: []runner.Limit{{Against: protoCluster, AtMost: 0.1}}},
		{Name: afterCut, Unit: "ms", Measure: besideCluster},
	}}
}

// job is what a process is told to do.
type job struct {
	System, Case string
	For          time.Duration
	Number       int         // of the server, from 0; the client has the number after them
	Node         node.Config // of rivven
	Members      []string    // where the servers of the other systems find each other
	Database     string      // address
	HTTP         []string    // where each server takes HTTP requests
	Spare        []string    // two more addresses for each server
	Processes    []int       // of the servers, if the client can know their processor time
	Dir          string      // that all processes share
	IsFar        bool        // the round runs at a distance

	// Isolated replaces all of the above for a process that runs a whole round in a network namespace.
	Isolated *runner.Round

	listener net.Listener // of a server in the cases http
}

func (j job) isRivven() bool {
	return j.System == rivven || j.System == onePartition || j.System == sixteen || j.System == noTransfer || j.System == plainValues
}
func (j job) isHTTP() bool   { return httpCallers[j.Case] > 0 }
func (j job) isClient() bool { return j.Number == servers }

// measure starts the servers and the client, whose last line is the sample.
func measure(ctx context.Context, r runner.Round) (sample runner.Sample, err error) {
	dir, err := os.MkdirTemp("", "versus-route-*")
	if err != nil {
		return sample, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	jobs, err := prepare(r, dir)
	if err != nil {
		return sample, err
	}
	if d, ok := databases[r.System]; ok {
		address, stop, err := d.start(ctx)
		if err != nil {
			return sample, fmt.Errorf("starting %s: %w", d.programs[0], err)
		}
		defer stop()
		for i := range jobs {
			jobs[i].Database = address
		}
	}
	launch := startServers
	if r.System == restateSystem {
		launch = startRestate
	}
	ids, stop, err := launch(ctx, r, jobs[:servers])
	defer stop()
	if err != nil {
		return sample, err
	}
	if jobs[servers].Database == "" { // PostgreSQL has processes that come and go
		jobs[servers].Processes = ids
	}
	return runner.SampleOf(runner.Start(ctx, r, runner.Job(jobs[servers])))
}

// startServers starts a process for each job, waits until all are ready, and returns their ids.
// The caller must call stop, also after an error.
func startServers(ctx context.Context, r runner.Round, jobs []job) (ids []int, stop func(), err error) {
	var processes []*runner.Process
	stop = func() {
		for _, p := range processes {
			if r.Case == afterCut {
				_ = p.Kill() // Close would wait for ever for the one that is frozen
			}
			_ = p.Close() // the client may have killed it
		}
	}
	for _, j := range jobs {
		p, err := runner.Start(ctx, r, runner.Job(j))
		if err != nil {
			return nil, stop, err
		}
		processes, ids = append(processes, p), append(ids, p.ID())
	}
	for i, p := range processes {
		for line := ""; line != ready; { // protoactor's cluster prints lines of its own
			if line, err = p.Line(); err != nil {
				return nil, stop, fmt.Errorf("server %d: %w", i+1, err)
			}
		}
	}
	return ids, stop, nil
}

// prepare returns the jobs of the servers and, last, of the client.
func prepare(r runner.Round, dir string) ([]job, error) {
	addresses, err := runner.FreeAddresses("tcp", 4*servers)
	if err != nil {
		return nil, err
	}
	jobs := make([]job, servers+1)
	for i := range jobs {
		jobs[i] = job{System: r.System, Case: r.Case, For: r.For, Number: i, Dir: dir, IsFar: r.Distance.IsFar(),
			Members: addresses[:servers], HTTP: addresses[servers : 2*servers], Spare: addresses[2*servers:]}
	}
	if jobs[0].isRivven() {
		configs, err := localnodes.Configs(dir, len(jobs))
		if err != nil {
			return nil, err
		}
		for i := range jobs {
			jobs[i].Node = configs[i]
			jobs[i].Node.Peers = configs[i].Peers[:servers]
		}
	}
	return jobs, nil
}

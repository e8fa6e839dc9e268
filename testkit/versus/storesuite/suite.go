package storesuite

import (
	"context"
	"encoding/json"
	"fmt"
	"syscall"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/localpostgres"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	rivven   = "rivven"
	postgres = "postgres"
)

const (
	loadCase   = "load"
	updateCase = "update/uniform"
	mixedCase  = "mixed/zipf"
	readCase   = "read"
	scanCase   = "scan"
)

const (
	callers  = 64
	memoryMB = 512

	// Servers are idle if they use less than a tenth of a core for idleFor.
	idleFor      = 200 * time.Millisecond
	idlePatience = 30 * time.Second
)

// Suite returns the suite "store".
func Suite() runner.Suite { return suiteOf(200_000) }

func suiteOf(keys int) runner.Suite {
	b := &bench{keys: keys, running: map[string]*deployment{}}
	measures := map[string]runner.Measure{rivven: b.measure}
	peer := runner.System{Name: postgres, Modules: []string{"github.com/jackc/pgx/v5"}}
	if err := localpostgres.Find(); err != nil {
		peer.Settings = "left out: " + err.Error()
	} else {
		peer.Version, measures[postgres] = localpostgres.Version, b.measure
		peer.Settings = localpostgres.Settings() + "; " + createTable +
			"; a connection for each caller, prepared statements, binary COPY, and VACUUM ANALYZE after it"
	}
	against := func(name string, atLeast float64) runner.Case {
		return runner.Case{Name: name, Unit: "per second", Measure: measures, MemoryMB: memoryMB, Limits: []runner.Limit{{Against: postgres, AtLeast: atLeast}}}
	}
	return runner.Suite{
		Name: "store", Process: runner.Jobs(process), Close: b.close, For: 5 * time.Second, QuickFor: 1500 * time.Millisecond,
		Systems: []runner.System{{
			Name: rivven, Modules: []string{"github.com/hupe1980/rivven-cluster", "go.etcd.io/raft/v3", "go.etcd.io/bbolt"},
			Settings: "defaults: ringactor.Durable with 3 replicas and a cache of 64 MiB, mutual TLS 1.3 between nodes; " +
				"the callers are on a fourth node, which has no replica; load imports JSON Lines through the admin API",
		}, peer},
		// The other cases use the keys of the last load, and the scan checks what all of them have left.
		Cases: []runner.Case{against(loadCase, 0.8), against(updateCase, 1.2), against(mixedCase, 1.5), against(readCase, 1.2), against(scanCase, 0.6)},
	}
}

// bench keeps the systems running between rounds, because filling them takes longer than a round.
type bench struct {
	keys    int
	running map[string]*deployment // by system; each has all keys
}

// deployment is the servers of a system and their client.
type deployment struct {
	servers     []int // their processes
	watched     []int // those whose memory is measured
	stopServers func()
	client      *runner.Process
}

func (b *bench) measure(ctx context.Context, r runner.Round) (sample runner.Sample, err error) {
	defer func() {
		if err != nil { // the client no longer knows what the keys hold
			b.stop(r.System)
		}
	}()
	if r.Case == loadCase || b.running[r.System] == nil {
		b.stop(r.System)
		if err := b.start(ctx, r); err != nil {
			return sample, err
		}
		if sample, err = b.running[r.System].run(round{Case: loadCase}); err != nil {
			return sample, err
		}
	}
	if r.Case == loadCase {
		return sample, nil
	}
	return b.running[r.System].run(round{Case: r.Case, For: r.For})
}

// start starts a system without keys.
func (b *bench) start(ctx context.Context, r runner.Round) (err error) {
	d, j := &deployment{}, job{System: r.System, Keys: b.keys}
	if r.System == postgres {
		cluster, err := localpostgres.Start(ctx)
		if err != nil {
			return err
		}
		d.servers, d.stopServers, j.Database = cluster.Processes(), cluster.Stop, cluster.URL
	} else {
		if d.servers, d.stopServers, err = startNodes(ctx, r, &j); err != nil {
			return err
		}
		d.watched = d.servers
	}
	b.running[r.System], j.Servers = d, d.servers
	if d.client, err = runner.Start(ctx, r, runner.Job(j)); err != nil {
		return err
	}
	if _, err := d.client.Line(); err != nil {
		return fmt.Errorf("client: %w", err)
	}
	d.settle()
	return nil
}

func (b *bench) stop(system string) {
	d := b.running[system]
	if d == nil {
		return
	}
	if d.client != nil {
		_ = d.client.Close() // a round has reported its failure
	}
	d.stopServers()
	delete(b.running, system)
}

func (b *bench) close() {
	b.stop(rivven)
	b.stop(postgres)
}

// run lets the client take a sample.
func (d *deployment) run(r round) (sample runner.Sample, err error) {
	request, err := json.Marshal(r)
	if err != nil {
		return sample, err
	}
	var answer string
	memory := runner.WatchMemory(d.watched, func() {
		answer, err = d.client.Ask(string(request))
		d.settle()
	})
	if err != nil {
		return sample, fmt.Errorf("client: %w", err)
	}
	err = json.Unmarshal([]byte(answer), &sample)
	sample.Memory = memory
	return sample, err
}

// settle waits for the work that the servers have put off, which would slow the next round down.
func (d *deployment) settle() {
	for began := time.Now(); time.Since(began) < idlePatience; {
		before := runner.CPU(d.servers)
		time.Sleep(idleFor)
		if runner.CPU(d.servers)-before < idleFor/10 {
			break
		}
	}
	syscall.Sync()
}

// Package deployed runs a durable kind or PostgreSQL for the suites that compare the two.
//
// Each system has three servers and a client, each a process of its own. They keep running between rounds,
// because filling them takes longer than a round. The suite sends the client a line for each round, and gets
// the sample back.
package deployed

import (
	"context"
	"encoding/json"
	"fmt"
	"syscall"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/localpostgres"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// Postgres is the name of the peer. A system with any other name is this project's.
const Postgres = "postgres"

const (
	// Servers are idle if they use less than a tenth of a core for idleFor.
	idleFor      = 200 * time.Millisecond
	idlePatience = 30 * time.Second
)

// The lengths of a round. A full one includes the checkpoints and merges that its writes cause.
const (
	For      = 20 * time.Second
	QuickFor = 1500 * time.Millisecond
)

// AtDistance describes the places of both systems, for [runner.Suite].
const AtDistance = "the callers are one round trip from every server, and PostgreSQL's standbys are one round trip from the primary; " +
	"--quick loads a twentieth of the keys, which fit into the caches"

// A quick run at a distance has a part of the keys, because loading all of them can take many minutes there.
const quickDivisor, quickKeysMin = 20, 1000

// Data says what a system is filled with.
type Data struct {
	// Name tells apart the sorts of data that a suite has.
	Name string
	Keys int
	// Partitions is 0 for the default.
	Partitions uint32
}

// Peer describes PostgreSQL with what a suite adds to its settings, and reports whether it is installed.
func Peer(settings string) (runner.System, bool) {
	peer := runner.System{Name: Postgres, Modules: []string{"github.com/jackc/pgx/v5"}}
	if err := localpostgres.Find(); err != nil {
		peer.Settings = "left out: " + err.Error()
		return peer, false
	}
	peer.Version, peer.Settings = localpostgres.Version, localpostgres.Settings()+"; "+settings
	return peer, true
}

// Bench has the systems that are running. The zero value has none.
type Bench struct{ running map[build]*deployment }

type build struct{ system, program string }

func buildOf(r runner.Round) build { return build{r.System, r.Program} }

// deployment is the servers of a system and their client.
type deployment struct {
	data        Data
	servers     []int // their processes
	watched     []int // those whose memory is measured
	stopServers func()
	client      *runner.Process
}

// Measure takes a sample. Unless the system is running with this data, it first starts new servers, and lets
// the client run the case [Load]. A round of that case always does so.
func (b *Bench) Measure(ctx context.Context, r runner.Round, data Data) (sample runner.Sample, err error) {
	defer func() {
		if err != nil { // the client no longer knows what the keys hold
			b.stop(buildOf(r))
		}
	}()
	if r.Quick && r.Distance.IsFar() {
		data.Keys = max(data.Keys/quickDivisor, quickKeysMin)
	}
	if d := b.running[buildOf(r)]; r.Case == Load || d == nil || d.data != data {
		b.stop(buildOf(r))
		if err := b.start(ctx, r, data); err != nil {
			return sample, err
		}
		if sample, err = b.running[buildOf(r)].run(Round{Case: Load}); err != nil || r.Case == Load {
			return sample, err
		}
	}
	return b.running[buildOf(r)].run(Round{Case: r.Case, For: r.For, Quick: r.Quick})
}

// With returns the measure of a case with this data.
func (b *Bench) With(data Data) runner.Measure {
	return func(ctx context.Context, r runner.Round) (runner.Sample, error) { return b.Measure(ctx, r, data) }
}

// Aged is With for data that has gone through [Age], and so no longer lies on disk as it was loaded.
func (b *Bench) Aged(data Data) runner.Measure {
	return func(ctx context.Context, r runner.Round) (runner.Sample, error) {
		aging := r
		aging.Case = Age
		if _, err := b.Measure(ctx, aging, data); err != nil {
			return runner.Sample{}, err
		}
		return b.Measure(ctx, r, data)
	}
}

// start starts a system without keys.
func (b *Bench) start(ctx context.Context, r runner.Round, data Data) (err error) {
	d, j := &deployment{data: data}, Job{System: r.System, Data: data}
	if r.System == Postgres {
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
	if b.running == nil {
		b.running = map[build]*deployment{}
	}
	b.running[buildOf(r)], j.Servers = d, d.servers
	if d.client, err = runner.Start(ctx, r, runner.Job(j)); err != nil {
		return err
	}
	if _, err := d.client.Line(); err != nil {
		return fmt.Errorf("client: %w", err)
	}
	d.settle()
	return nil
}

func (b *Bench) stop(system build) {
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

// Close stops all systems.
func (b *Bench) Close() {
	for system := range b.running {
		b.stop(system)
	}
}

// run lets the client take a sample.
func (d *deployment) run(r Round) (sample runner.Sample, err error) {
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

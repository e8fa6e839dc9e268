package kafkasuite

import (
	"cmp"
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	// quickBacklogMiB replaces the size of a backlog in a quick run and in the warm-up.
	quickBacklogMiB = 16
	// quickBacklogTransactions does the same for the transactions in each partition.
	quickBacklogTransactions = 50
	// Servers are idle if they use less than a quarter of a core for idleFor.
	idleFor = 50 * time.Millisecond
)

// A setup is a workload together with the way in which its clients connect.
type setup struct {
	workload
	hasTLS bool
}

func (s setup) withSmallBacklog() setup {
	s.backlogMiB = min(s.backlogMiB, quickBacklogMiB)
	s.backlogTransactions = min(s.backlogTransactions, quickBacklogTransactions)
	return s
}

// bench keeps the clusters running through all cases, and their sessions through the rounds of one case.
type bench struct {
	node     string
	warmUp   time.Duration
	failures int

	clusters map[build]*cluster
	setup    setup
	sessions map[*cluster]*session
}

// A build identifies a cluster. Our nodes have one listener for clients, so TLS takes a second cluster, while Kafka has both.
type build struct {
	system, program              string
	hasOnlyTLS, hasTCP, hasZones bool
}

func (b *bench) measure(ctx context.Context, r runner.Round, wanted setup, do round) (sample runner.Sample, err error) {
	if r.Quick {
		wanted = wanted.withSmallBacklog()
	}
	if wanted != b.setup {
		b.endSessions(ctx)
		b.setup = wanted
	}
	c, err := b.cluster(ctx, r)
	if err != nil {
		return sample, err
	}
	if err := b.warm(ctx, c, r); err != nil {
		return sample, fmt.Errorf("warming up: %w", err)
	}
	s, err := b.session(ctx, c, r.For)
	if err != nil {
		return sample, err
	}
	b.settle(r.For)
	awaitProfiles := c.profile(ctx, r)
	memory := runner.WatchMemory(c.processes(), func() { sample, err = s.take(do, r.For) })
	sample.Memory = memory
	// After an error the clients no longer know what the topic holds, and after a failover its leaders are no longer spread.
	if err != nil || wanted.workload == failover || wanted.workload == queueKill {
		s.end(ctx)
		delete(b.sessions, c)
	}
	return sample, cmp.Or(err, awaitProfiles())
}

// cluster returns the servers of a round, and prepares them for their first.
func (b *bench) cluster(ctx context.Context, r runner.Round) (c *cluster, err error) {
	key := build{system: r.System, program: r.Program, hasOnlyTLS: r.System == rivven && b.setup.hasTLS, hasTCP: r.TCP}
	key.hasZones = b.setup.hasZones
	if running := b.clusters[key]; running != nil {
		return running, nil
	}
	if r.System == rivven {
		c, err = newCluster(func(c *cluster) error { return c.configureNodes(ctx, cmp.Or(r.Program, b.node), key) })
	} else {
		c, err = newCluster(func(c *cluster) error { return c.configureKafka(ctx, r.System) })
	}
	if err != nil {
		return nil, err
	}
	if b.clusters == nil {
		b.clusters = map[build]*cluster{}
	}
	c.system = r.System
	b.clusters[key] = c
	return c, nil
}

// warm warms a Kafka up before its first round, and again before its first with transactions or queues, which take other paths.
func (b *bench) warm(ctx context.Context, c *cluster, r runner.Round) error {
	mix, isWarm := warmUpMix, &c.isWarm
	if b.setup.isTransactional {
		mix, isWarm = transactionsMix, &c.isWarmForTransactions
	}
	if b.setup.workers > 0 {
		mix, isWarm = queuesMix, &c.isWarmForQueues
	}
	if r.System == rivven || *isWarm {
		return nil
	}
	usual := fullWarmUp
	if r.Quick {
		usual = quickWarmUp
	}
	err := warmUp(ctx, c, r.System, mix, cmp.Or(b.warmUp, usual))
	*isWarm = err == nil
	return err
}

// session returns a cluster's clients for the present case. Unless the case is about a cold topic or a failure, new
// ones first go through half a round that doesn't count.
func (b *bench) session(ctx context.Context, c *cluster, length time.Duration) (*session, error) {
	if s := b.sessions[c]; s != nil {
		return s, nil
	}
	if err := c.start(ctx); err != nil {
		return nil, err
	}
	s, err := beginSession(ctx, c, b.setup)
	if err != nil {
		return nil, err
	}
	if s.workload != failover && !s.isCold {
		if _, err := s.take(s.round(), length/2); err != nil {
			s.end(ctx)
			return nil, err
		}
	}
	b.sessions[c] = s
	return s, nil
}

// settle waits for the work that any of the systems has put off, which would slow the next round down. With
// 1,000 partitions they may never be idle, so it waits at most for limit after the files are written.
func (b *bench) settle(limit time.Duration) {
	syscall.Sync()
	var all []int
	for _, c := range b.clusters {
		all = append(all, c.processes()...)
	}
	for began := time.Now(); time.Since(began) < limit; {
		before := processorTime(all)
		time.Sleep(idleFor)
		if processorTime(all)-before < idleFor/4 {
			return
		}
	}
}

func (b *bench) endSessions(ctx context.Context) {
	for _, s := range b.sessions {
		s.end(ctx)
	}
	b.sessions = map[*cluster]*session{}
}

func (b *bench) close() {
	for _, s := range b.sessions {
		s.closeClients()
	}
	for _, c := range b.clusters {
		c.close()
	}
	clear(b.sessions)
	clear(b.clusters)
}

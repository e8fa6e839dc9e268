package testkit

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

// Workload is what clients and operators do to a cluster while faults happen. Rates are per second of virtual time over the whole cluster.
type Workload struct {
	// Clients put and get Keys keys of the replicated config, through every node; half of the requests go to a few of the keys.
	Clients, Keys int
	Rate          float64
	// ValueBytes is how much longer than needed the values are, so that snapshots are large.
	ValueBytes int
	// Bursts of writes follow when a node goes down, so that it needs a snapshot when it is back. All nodes take snapshots when the membership changes.
	Bursts bool
	// Sessions write under sessions of the metadata group and retry until they know the outcome.
	Sessions int
	// Messages between app actors on different nodes, in every delivery class, and watches between them.
	Messages float64
	// Topics is how many clients create and delete topics.
	Topics int
	// Groups is how many Raft groups of an app run at a time. They are added and removed all the time.
	Groups int
	// Sums is how many clients add to durable actors, and read them.
	Sums int
	// Callers is how many clients use all that durable actors offer: overwrites, refusals, deletes,
	// reminders, ids, timeouts, odd keys and sizes at the limits. A sequential model checks each key.
	Callers int
	// Accounts is how many keys each of two durable kinds has that move money with messages and
	// activities, set named reminders, and publish events to watchers. A model checks all of it.
	Accounts int
	// Backups is the mean time between two backups. Each must fail, or have all that was acknowledged.
	Backups time.Duration
	// Restore destroys the cluster after all other checks, and restores one of the Backups. The world
	// then waits for each [World.Eventually] that is added at the event "restore".
	Restore bool
}

// start begins the workload.
func (l Workload) start(w *World) {
	if l == (Workload{}) {
		return
	}
	w.EndsIdle()
	w.checks.watchHealth(0)
	if l.Clients > 0 {
		w.Load(l.Clients, max(l.Keys, 1), l.Rate)
		w.Linearizable(KVModel)
	}
	if l.Bursts {
		startBursts(w)
		w.chaos.snapshotsOnChange()
	}
	if l.Sessions > 0 {
		w.Sessions(l.Sessions, l.Rate/4)
	}
	if l.Messages > 0 {
		w.Traffic(l.Messages)
	}
	if l.Topics > 0 {
		load.StartTopics(&w.load, l.Topics)
	}
	if l.Groups > 0 {
		startGroups(w, l.Groups)
	}
	if l.Sums > 0 {
		w.sums = load.StartSums(&w.load, l.Sums, max(l.Keys, 3), l.Rate)
	}
	if l.Callers > 0 {
		w.calls.Start(l.Callers, l.Rate)
	}
	if l.Accounts > 0 {
		w.startBank(l.Rate)
	}
	hasKinds := l.Sums+l.Callers+l.Accounts > 0
	if plan := w.scenario.Chaos; hasKinds || plan.Split > 0 || slices.ContainsFunc(plan.Fixed, func(f Fault) bool { return f.Kind == "split" }) {
		// A split that has found a disk full copies again only after five minutes.
		w.Eventually("kinds: splits go on when there is room", 7*time.Minute, func(v View) error {
			if w.Counts()["checkpoint failed"] == 0 {
				return nil
			}
			return Placed(v)
		})
	}
	if hasKinds {
		w.Eventually("kinds: the replicas are the wanted ones", 2*time.Minute, Placed)
	}
	if l.Backups > 0 {
		w.backups = startBackups(w, l.Backups)
	}
}

// VaryCluster, as [Scenario.Vary], makes every seed another cluster. It draws the number of nodes, timeouts, limits, distances, the network, the disks, the
// workload and the kinds of faults. Limits are low, so that what happens at a limit happens often; each seed leaves out some of the faults and
// load, so that one kind does not hide another.
func VaryCluster(r *rand.Rand, s *Scenario) {
	s.Nodes = oneOf(r, 1, 2, 3, 3, 3, 3, 4, 5, 5, 5, 7)
	s.For = time.Duration(15+r.IntN(16)) * time.Second
	s.Net = NetModel{
		Latency: oneOf(r,
			Dist{Min: 200 * time.Microsecond, Tail: 300 * time.Microsecond, Max: 30 * time.Millisecond},
			Dist{Min: 50 * time.Microsecond, Tail: 20 * time.Microsecond, Max: time.Millisecond},
			Dist{Min: 2 * time.Millisecond, Tail: 3 * time.Millisecond, Max: 60 * time.Millisecond}),
		Loss: oneOf(r, 0, 0.005, 0.01, 0.03), Dup: oneOf(r, 0, 0.005, 0.02), Reorder: oneOf(r, 0, 0.01, 0.05),
		Bandwidth: oneOf(r, 0, 0, 10<<20, 1<<20),
	}
	s.Turns = TurnModel{
		Usual: oneOf(r, Dist{}, Dist{Min: time.Microsecond, Tail: 5 * time.Microsecond}, Dist{Min: 10 * time.Microsecond, Tail: 50 * time.Microsecond}),
		Slow: oneOf(r, Dist{}, Dist{Min: 20 * time.Microsecond, Tail: 200 * time.Microsecond, Max: 20 * time.Millisecond},
			Dist{Min: 100 * time.Microsecond, Tail: 2 * time.Millisecond, Max: 100 * time.Millisecond}),
	}
	s.Disk = DiskModel{
		SyncLatency: oneOf(r,
			Dist{Min: 300 * time.Microsecond, Tail: 200 * time.Microsecond, Max: 50 * time.Millisecond},
			Dist{Min: 20 * time.Microsecond, Tail: 10 * time.Microsecond, Max: time.Millisecond},
			Dist{Min: 2 * time.Millisecond, Tail: 4 * time.Millisecond, Max: 80 * time.Millisecond}),
		Torn: oneOf(r, 0, 0.3), File: r.IntN(8) == 0,
	}
	s.Configure = varyConfig(r, s.Configure)
	s.Limits = varyLimits(r)
	s.Chaos = varyPlan(r)
	s.Workload = varyWorkload(r, s.Nodes)
	if r.IntN(4) == 0 {
		s.Workload.Sums, s.Chaos.Move = 1+r.IntN(4), time.Duration(r.IntN(3))*4*time.Second
	}
	if s.Workload.Sums > 0 {
		s.Chaos.Drain = time.Duration(r.IntN(3)) * 5 * time.Second
	}
	// Nodes that join later observe the metadata.
	s.Limits.MetadataReplicas = oneOf(r, 0, 0, s.Nodes, s.Nodes+1)
	if s.Workload.Groups > 0 { // its replicas don't come back on another disk by themselves
		s.Chaos.Wipe = 0
	}
	s.Disk.Cache = oneOf[uint64](r, 0, 2<<10, 8<<10, 32<<10)
	s.lowLimits = true
	// Saved plans depend on the sequence of r, so these come from a generator of their own.
	own := rand.New(rand.NewPCG(uint64(s.Chaos.Crash), uint64(s.Chaos.Cut+s.For))) //nolint:gosec // repeatable
	s.Chaos.WriteErr, s.Chaos.Damage = often(own, 10*time.Second), often(own, 12*time.Second)
	varyDistance(own, s)
}

// These are the round trips between zones and between regions.
const zones, regions = 1500 * time.Microsecond, 60 * time.Millisecond

// varyDistance spreads a quarter of the clusters over zones, and another quarter over regions.
func varyDistance(r *rand.Rand, s *Scenario) {
	const sync = 4 * time.Millisecond
	roundTrip := oneOf(r, 0, 0, zones, regions)
	if roundTrip == 0 || s.nearby {
		return
	}
	s.distant = true
	s.Net.Latency.Min, s.Net.Latency.Max = roundTrip/2, roundTrip/2+s.Net.Latency.Max
	s.Disk.SyncLatency.Min, s.Disk.SyncLatency.Max = sync, sync+s.Disk.SyncLatency.Max
	if roundTrip < regions {
		return
	}
	// The shortest timeouts and the smallest windows would let no cluster work at that distance.
	configure, limit := s.Configure, s.Limits.Raft
	s.Configure = func(id int, cfg *node.Config) {
		configure(id, cfg)
		cfg.Raft.ElectionTimeoutMin = max(cfg.Raft.ElectionTimeoutMin, 10*regions)
		cfg.Gossip.ProtocolPeriod = max(cfg.Gossip.ProtocolPeriod, 500*time.Millisecond)
	}
	s.Limits.Raft = func(c *raftactor.Config) {
		if limit == nil {
			return
		}
		limit(c)
		c.MaxInflightMsgs = max(c.MaxInflightMsgs, 64)
	}
	s.Limits.Snapshots.ChunkBytes = 0
}

// varyContinents moves half of the clusters that span regions further apart, up to the longest round trip that the manual
// allows: a third of the election timeout. Many answers then arrive after their question has been repeated.
// It overrides the scenario's timeouts, so it comes after all else that a world draws.
func varyContinents(s *Scenario) {
	const election = time.Second
	r := rand.New(rand.NewPCG(uint64(s.Chaos.Pause), uint64(s.Chaos.Stall+s.For))) //nolint:gosec // repeatable
	roundTrip := oneOf(r, 0, 0, election/6, election/3)
	if roundTrip == 0 || s.notFar || !s.distant || s.Net.Latency.Min < regions/2 {
		return
	}
	s.far = true
	s.Net.Latency.Min = roundTrip / 2
	s.Net.Latency.Max += (roundTrip - regions) / 2
	configure, limit := s.Configure, s.Limits.Raft
	s.Configure = func(id int, cfg *node.Config) {
		configure(id, cfg)
		cfg.Raft.ElectionTimeoutMin = election
		cfg.Raft.Heartbeat = election / 10
		cfg.Gossip.ProtocolPeriod = time.Second
	}
	s.Limits.Raft = func(c *raftactor.Config) {
		limit(c)
		c.MaxInflightMsgs = max(c.MaxInflightMsgs, 256)
		c.RequestTimeout = max(c.RequestTimeout, 3*election)
	}
}

func varyConfig(r *rand.Rand, before func(int, *node.Config)) func(int, *node.Config) {
	raft := config.Raft{
		ElectionTimeoutMin: time.Duration(oneOf(r, 150, 300, 1000, 1000)) * time.Millisecond,
		SnapshotThreshold:  oneOf[uint64](r, 20, 40, 40, 100, 500),
		TargetVoters:       oneOf(r, 0, 0, 1, 3, 5, config.AutopilotOff),
		DeadVoterGrace:     time.Duration(oneOf(r, 2, 5, 20, 60)) * time.Second,
	}
	gossip := config.Gossip{ProtocolPeriod: time.Duration(oneOf(r, 200, 500, 1000)) * time.Millisecond, SuspectTimeout: time.Duration(oneOf(r, 2, 3, 5)) * time.Second}
	grace := time.Duration(oneOf(r, 1, 5, 15)) * time.Second
	return func(id int, cfg *node.Config) {
		cfg.Raft, cfg.Gossip, cfg.Partitioning.FailoverGrace = raft, gossip, grace
		if before != nil {
			before(id, cfg)
		}
	}
}

func varyLimits(r *rand.Rand) node.Limits {
	var l node.Limits
	l.Store.MaxBatchBytes = oneOf(r, 0, 100, 4<<10, 64<<10)
	l.Store.MaxQueueBytes = oneOf(r, 0, 0, 64<<10)
	l.Snapshots.ChunkBytes = oneOf(r, 0, 4<<10)
	l.Snapshots.WindowChunks = oneOf(r, 0, 1)
	l.Snapshots.MaxSends = oneOf(r, 0, 1)
	l.Snapshots.MaxReceives = oneOf(r, 0, 1)
	l.Snapshots.MaxSaves = oneOf(r, 0, 1)
	l.Snapshots.RetryAfter = oneOf(r, 0, 500*time.Millisecond)
	l.Snapshots.StallTimeout = oneOf(r, 0, 3*time.Second)
	trailing := oneOf[uint64](r, 1, 5, 20)
	size := oneOf[uint64](r, 100, 1<<10, 1<<20)
	messages, pending := oneOf(r, 2, 16, 256), oneOf(r, 8, 64, 16_384)
	if size == 100 { // two appends of one entry for each round trip carry less than the workload proposes, so a follower would never catch up
		messages = max(messages, 16)
	}
	timeout := time.Duration(oneOf(r, 1, 3, 10)) * time.Second
	rest := oneOf(r, 0, 0, -1)
	l.Raft = func(c *raftactor.Config) {
		c.SnapshotTrailing, c.MaxSizePerMsg, c.MaxInflightMsgs, c.MaxPending, c.RequestTimeout = trailing, size, messages, pending, timeout
		c.QuiesceAfter = time.Duration(rest)
	}
	return l
}

// often draws the mean time between two faults of a kind, and leaves them out in a third of the seeds.
func often(r *rand.Rand, mean time.Duration) time.Duration {
	if r.IntN(3) == 0 {
		return 0
	}
	return mean/2 + time.Duration(r.Int64N(int64(2*mean)))
}

func varyPlan(r *rand.Rand) Plan {
	often := func(mean time.Duration) time.Duration { return often(r, mean) }
	return Plan{
		Crash: often(6 * time.Second), Pause: often(8 * time.Second), Partition: often(9 * time.Second), Cut: often(7 * time.Second),
		Flap: often(15 * time.Second), Skew: often(20 * time.Second), Stall: often(12 * time.Second), SyncFail: often(25 * time.Second),
		Wipe: often(30 * time.Second), Leave: often(15 * time.Second), Join: often(25 * time.Second), Transfer: often(10 * time.Second),
		Datagrams: often(15 * time.Second), Streams: often(15 * time.Second), Snapshot: often(10 * time.Second), Demote: often(20 * time.Second), OnEvent: oneOf(r, 0, 0.0005, 0.002), Down: oneOf(r, Mixed.Down, Dist{Min: time.Second, Tail: 3 * time.Second, Max: 12 * time.Second}),
	}
}

func varyWorkload(r *rand.Rand, nodes int) Workload {
	l := Workload{Clients: oneOf(r, 1, 4, 10, 40), Keys: oneOf(r, 1, 10, 100), Rate: oneOf(r, 0.5, 5, 20, 60) / float64(max(nodes, 3)) * 3}
	l.ValueBytes = oneOf(r, 0, 0, 0, 1<<10, 4<<10)
	l.Bursts = r.IntN(3) > 0
	l.Sessions = oneOf(r, 0, 2, 8)
	l.Messages = oneOf(r, 0.0, 0, 10, 50)
	l.Groups = oneOf(r, 0, 0, 2)
	l.Topics = oneOf(r, 0, 0, 1, 3)
	return l
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

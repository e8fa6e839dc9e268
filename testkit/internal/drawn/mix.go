// Package drawn describes ordinary workloads for replicated logs. TestDrawnWorkloads draws them from seeds, runs them on
// the working tree and on the last release, and compares what each sort of caller gets.
//
// The test copies this package and its driver into the tree of that release, so they use only API that it has.
package drawn

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"time"
)

// Nodes is the size of every cluster. Nodes are counted from 1.
const Nodes = 3

// Random returns a generator for one purpose, whose numbers don't depend on what others draw.
func Random(seed uint64, purpose string) *rand.Rand {
	return rand.New(rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, seed, purpose))))
}

// Mix is a cluster with its callers. Its times count from when the topics are ready, and its rates are in bytes per
// second. Parts that are nil or empty are absent.
type Mix struct {
	// The takes of a seed differ only by chance: in the first leaders, the moments of the calls, and the times that vary.
	Seed uint64
	Take int
	// Lasts is how long the callers run. What they haven't got by then counts as not served.
	Lasts   time.Duration
	Links   Links
	Disks   [Nodes]Disk
	Pauses  []Pauses
	Hiccups []Hiccup

	// Topic is what all callers use, except for the quiet one.
	Topic                      Topic
	Appenders, Producer, Burst *Writer
	Readers                    *Readers
	Consumer                   *Consumer
	// Quiet appends to a topic of its own, which node 1 leads.
	Quiet *Writer
}

// Links describes the link between each two nodes.
type Links struct {
	RoundTrip, Jitter time.Duration
	Rate              int
	Loss              float64
	// Detour lengthens the round trips to the last node.
	Detour time.Duration
}

// Disk is where a node stores its logs.
type Disk struct {
	SyncTime time.Duration
	// Rate is 0 for no limit.
	Rate int
	// IsInOrder means that a sync waits for all earlier ones. Otherwise they share the rate.
	IsInOrder bool
	// IsTooSlow means that the disk takes less than is offered, so its replicas may rightly leave their in-sync sets.
	IsTooSlow bool
}

// Pauses stop a node's process again and again, as a container's limit does.
type Pauses struct {
	Node             int
	From, For, Every time.Duration
	// IsIrregular lets both times vary fivefold, as on a busy machine.
	IsIrregular bool
}

// Trouble is what happens in a hiccup.
type Trouble string

// The first two concern all nodes. In an election, the node takes over all partitions of which it has a replica.
const (
	NarrowLinks Trouble = "narrow links"
	LongLinks   Trouble = "long links"
	HeldLinks   Trouble = "held links"
	StalledDisk Trouble = "stalled disk"
	Paused      Trouble = "paused process"
	Election    Trouble = "election"
	Restart     Trouble = "restart"
)

// Hiccup is a trouble that happens once.
type Hiccup struct {
	Trouble Trouble
	Node    int
	At, For time.Duration
}

// Topic has its replicas on the first nodes.
type Topic struct {
	Partitions, Replicas int
	// IsSpread means that the replicas take turns as leaders. Otherwise node 1 leads all partitions.
	IsSpread bool
	Settings map[string]string
}

// Writer makes its calls at random times between From and Until, to one partition after the other.
type Writer struct {
	Node        int
	From, Until time.Duration
	// Each of the Calls has so many Events of that Size.
	Calls, Events, Size int
	// The writer makes all its calls again so many times, each time one Period later.
	Repeats int
	Period  time.Duration
	// A producer has neither a Timeout nor a MaxOpen. Other writers leave out a call while MaxOpen are open, unless it is 0.
	Timeout time.Duration
	MaxOpen int
}

// Readers follow each partition from its start.
type Readers struct {
	Node int
	From time.Duration
}

// Variation is how the times of a consumer's calls vary.
type Variation string

// With Outliers, one call in twenty takes five times as long. In a SlowSpell all calls do, for a sixth of the mix.
const (
	Constant  Variation = "constant"
	Fivefold  Variation = "fivefold"
	Outliers  Variation = "outliers"
	SlowSpell Variation = "slow spell"
)

// Consumer has a function that takes PerCall, and then PerEvent for each event.
type Consumer struct {
	PerCall, PerEvent time.Duration
	Variation         Variation
	Timeout           time.Duration
	PageBytes         int
	// The first call that begins at StallAt or later hangs for StallFor.
	StallAt, StallFor time.Duration
}

// Sort names those whose figures are counted together.
type Sort string

// Followers are no callers, but a caller's events are less safe without them. Their figures count how often a
// partition was seen with all its healthy replicas in sync.
const (
	OfAppenders Sort = "appenders"
	OfProducer  Sort = "producer"
	OfBurst     Sort = "burst"
	OfQuiet     Sort = "quiet topic"
	OfReaders   Sort = "readers"
	OfConsumer  Sort = "consumer"
	OfFollowers Sort = "followers"
)

// Figures say how a sort has fared. Appends count as calls, and all else as events. Readers and consumers are offered
// the acknowledged events, and their times begin with the acknowledgement.
type Figures struct {
	Offered, Served int
	// Median and Slow, the 90th percentile, are of the times of those that were served.
	Median, Slow time.Duration
	// Busy counts the appends that were refused, and Repeated the effects that a consumer had again.
	Busy, Repeated int
}

// Result is what the driver prints, as JSON.
type Result struct {
	Figures map[Sort]Figures
	// Failure is why the run has ended early, if it has.
	Failure string
}

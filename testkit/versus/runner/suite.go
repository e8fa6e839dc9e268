package runner

import (
	"context"
	"flag"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/distance"
)

// Suite is one table: cases × systems.
type Suite struct {
	Name    string
	Systems []System
	Cases   []Case
	// Process is what the program does when [Start] runs it again; it gets the arguments of Start. Nil where the
	// suite starts no processes.
	Process func(ctx context.Context, args []string) error
	// Close ends what the suite keeps running from one round to the next. It may be nil.
	Close func()
	// For and QuickFor replace the default length of a measurement, unless they are zero.
	For, QuickFor time.Duration
	// AtDistance says where the callers are at a distance, and which settings differ there. If it is empty, the
	// suite runs only on loopback.
	AtDistance string
	// Flags adds the suite's own flags to the command line. It may be nil.
	Flags func(*flag.FlagSet)
	// RunsNodes means that [Round.Program] is a build of rivven-node, which the suite starts by itself.
	RunsNodes bool
	// HasTCP adds a variant of the first system, whose name ends in "-tcp". Its rounds have that system's name, and [Round.TCP] set.
	HasTCP bool
}

// System is one of those that are compared. The first of a suite is this project's own: ratios are its figure over
// the others'.
type System struct {
	Name     string
	Settings string   // what was set, and why that is its best published setting
	Modules  []string // Go modules whose versions are printed
	// Version returns the name and version of a program that is no Go module; nil if there is none.
	Version func() string
	// OnRequest leaves the system out, unless it is asked for by name.
	OnRequest bool
}

// Case is one line of a suite.
type Case struct {
	Name    string
	Unit    string             // of Sample.Value
	Measure map[string]Measure // by system; a system that is not in it can't do the case
	Limits  []Limit
	Slow    bool // left out with Quick, unless it is asked for by name
	// Per names what Sample.CPU is for, if that isn't one operation.
	Per string
	// LoopbackOnly leaves the case out at a distance, where its settings would be unfair.
	LoopbackOnly bool
	// Rounds replaces the run's number of rounds, for a case that hardly depends on the machine's speed. It may be nil.
	Rounds func() int
}

// Limit is what the first system of a suite has to reach in a case.
type Limit struct {
	Against string // the system that its figure is divided by; empty means the figure itself
	AtLeast float64
	AtMost  float64 // one of the two is set
	CPU     bool    // processor times are divided instead of figures; it needs Against
}

// Measure takes one sample. It stops by itself soon after r.For has passed.
type Measure func(ctx context.Context, r Round) (Sample, error)

// Each returns the [Case.Measure] for systems that are all measured in the same way.
func Each(measure Measure, systems ...string) map[string]Measure {
	all := make(map[string]Measure)
	for _, system := range systems {
		all[system] = measure
	}
	return all
}

// Round is what a measurement gets to know.
type Round struct {
	Suite, Case, System string
	Number              int           // from 0
	For                 time.Duration // how long to measure, without start and warm-up
	Quick               bool
	Profile             string // folder for profiles of the processes, empty for none
	Program             string // another build that [Start] runs, empty for this one
	TCP                 bool   // our nodes carry their heavy streams over TCP
	Distance            distance.Distance
}

// Sample is the result of one round.
type Sample struct {
	Value     float64
	P50, P99  time.Duration // zero where the case has none
	CPU       time.Duration // processor time of all processes for one operation; zero if it isn't measured
	ServerCPU time.Duration // the servers' part of CPU; zero if it isn't measured
	Syncs     float64       // of logs on all servers, for 1,000 events; zero if they aren't counted
	Memory    Memory        // of the servers; zero if it isn't measured
	From, To  time.Time     // when answers counted; zero if the case doesn't say
}

// Row is the figure of one system in one case, in the form that -o json prints.
type Row struct {
	Suite     string   `json:"suite"`
	Case      string   `json:"case"`
	System    string   `json:"system"`
	Value     float64  `json:"value"`
	Unit      string   `json:"unit"`
	P50       *float64 `json:"p50_ms"` // null where the case has none
	P99       *float64 `json:"p99_ms"`
	CPU       float64  `json:"cpu_us,omitempty"`         // for one operation
	ServerCPU float64  `json:"server_cpu_us,omitempty"`  // the servers' part of it
	Syncs     float64  `json:"syncs_per_1000,omitempty"` // the mean of all rounds, because some syncs come in rare bursts
	Memory             // the highest of all rounds
	Distance  *Delays  `json:"distance,omitempty"` // nil on loopback

	Low, High float64 `json:"-"` // of the rounds' values
}

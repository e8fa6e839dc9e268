package logwatch

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/internal/status/logstatus"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// facts are what a node knows at one moment.
type facts struct {
	node     uint64
	disks    []room.State
	topics   []logstatus.Totals
	troubled []logstatus.Replica
	replicas *logstatus.Registry
}

func (f facts) problems() []actors.Problem {
	return []actors.Problem{f.noInodesOr(f.full()), f.low(), f.lost(), f.damaged(), f.expiryWaits(), f.cleanerStalled()}
}

// first returns the first troubled replica that matches, or nil, and words for the number of the others.
func (f facts) first(matches func(*logstatus.Replica) bool) (found *logstatus.Replica, others string) {
	count := 0
	for i := range f.troubled {
		if r := &f.troubled[i]; matches(r) {
			found, count = cmp.Or(found, r), count+1
		}
	}
	if count > 1 {
		others = " (also in " + plural.Of(count-1, "other partition") + ")"
	}
	return found, others
}

func (f facts) bytes() (sum int64) {
	for _, t := range f.topics {
		sum += t.Bytes
	}
	return sum
}

func describe(d room.State) string {
	if d.HoldsData || d.Dir == "" {
		return "its disk"
	}
	return "the disk of " + d.Dir
}

func (f facts) full() actors.Problem {
	const effect = "partitions that need this node refuse appends, while reads and trims work"
	p := actors.Problem{Cause: finding.DiskFull.Cause}
	if i := slices.IndexFunc(f.disks, func(d room.State) bool { return d.Full }); i >= 0 && len(f.topics) > 0 {
		p.Message = fmt.Sprintf("%s has no more room for logs, which take %s: %s", describe(f.disks[i]), plural.Bytes(f.bytes()), effect)
		p.NextStep = f.makeRoom(f.disks[i])
	} else if r, others := f.first(func(r *logstatus.Replica) bool { return r.Full && r.Bytes < 0 }); r != nil {
		p.Message = fmt.Sprintf("the app's storage has no room for %s/%d%s: %s", r.Topic, r.Partition, others, effect)
		p.NextStep = fmt.Sprintf(`give it more room, or remove old events with "rivven-node topics trim %s --before TIME"`, r.Topic)
	}
	return p
}

// low stays quiet about small logs on a large data disk that other programs have nearly filled, such as a laptop's.
func (f facts) low() actors.Problem {
	p := actors.Problem{Cause: finding.TopicDiskLow.Cause}
	for _, d := range f.disks {
		if d.HoldsLogs && !d.Full && len(f.topics) > 0 && d.Room < d.Size/10 && (!d.HoldsData || d.Room < f.bytes()) {
			p.Message = fmt.Sprintf("%s is %d%% full, and appends are refused after another %s", describe(d), 100-d.Free*100/d.Size, plural.Bytes(d.Room))
			p.NextStep = f.makeRoom(d)
		}
	}
	return p
}

// openGap returns the first gap that nobody has accepted and that is lost, or isn't. It may return nil.
func openGap(r *logstatus.Replica, lost bool) *logstatus.Gap {
	if i := slices.IndexFunc(r.Gaps, func(g logstatus.Gap) bool { return g.Lost == lost && !g.Accepted }); i >= 0 {
		return &r.Gaps[i]
	}
	return nil
}

func (f facts) lost() actors.Problem {
	p := f.incomplete()
	if r, others := f.first(func(r *logstatus.Replica) bool { return openGap(r, true) != nil }); r != nil {
		g := openGap(r, true)
		p.Message = fmt.Sprintf("no running replica can read %s of %s/%d, so readers get an error there%s; node %d has found: %s",
			plural.Offsets(g.From, g.To), r.Topic, r.Partition, others, f.node, g.Why)
		p.NextStep = fmt.Sprintf(`start any stopped node that has a copy, or else give the events up with "rivven-node topics accept-loss %s %d"`, r.Topic, r.Partition)
	}
	return p
}

func (f facts) damaged() actors.Problem {
	p := actors.Problem{Cause: finding.TopicCopyDamaged.Cause}
	r, others := f.first(func(r *logstatus.Replica) bool { return r.Damaged != "" || openGap(r, false) != nil })
	if r == nil {
		return p
	}
	// The errors of an app's storage may quote events.
	p.Message, p.Private = fmt.Sprintf("its copy of %s/%d is damaged, and waits for an intact one%s", r.Topic, r.Partition, others), r.Damaged
	if g := openGap(r, false); g != nil {
		p.Message = fmt.Sprintf("it can't read %s of %s/%d%s: %s", plural.Offsets(g.From, g.To), r.Topic, r.Partition, others, g.Why)
	}
	p.NextStep = fmt.Sprintf(`other replicas mend it; if this stays or returns, replace the disk, or move the node's replicas away with "rivven-node members drain %d"`, f.node)
	return p
}

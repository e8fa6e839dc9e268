package diagnose

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// The thresholds of a performance check. Slower hardware works, but elections and writes take longer.
const (
	// MaxSync is the highest p99 of a sync of the disk.
	MaxSync = 25 * time.Millisecond
	// MaxRoundTrip is the highest median of a message to a peer and back. Above it, raise raft.election_timeout_min_ms.
	MaxRoundTrip = 50 * time.Millisecond
	// MaxCommit is the highest p99 of a commit.
	MaxCommit = 100 * time.Millisecond
	// MinCommitRate is the lowest number of commits in a second.
	MinCommitRate = 200
)

// Performance returns what the measurements show to be too slow, with the remedy. It returns nothing if all is fast enough.
func Performance(p *client.Performance) []string {
	problems := []string{}
	add := func(bad bool, format string, args ...any) {
		if bad {
			problems = append(problems, fmt.Sprintf(format, args...))
		}
	}
	micros := func(us int64) time.Duration { return time.Duration(us) * time.Microsecond }
	add(micros(p.Disk.P99Micro) > MaxSync, "the disk takes %v for an fsync (p99), more than %v: use an SSD, or a disk that other programs don't write to", micros(p.Disk.P99Micro), MaxSync)
	for _, peer := range p.Peers {
		add(peer.Count == 0, "node %d does not answer: see \"rivven-node status\"", peer.Node)
		add(micros(peer.MedianMicro) > MaxRoundTrip, "a message to node %d and back takes %v (median), more than %v: raise raft.election_timeout_min_ms to ten times that",
			peer.Node, micros(peer.MedianMicro), MaxRoundTrip)
	}
	add(p.Commits.Count == 0, "nothing was committed: see \"rivven-node status\"")
	add(micros(p.Commits.P99Micro) > MaxCommit, "a commit takes %v (p99), more than %v: the slowest of the disks and connections above decides", micros(p.Commits.P99Micro), MaxCommit)
	add(p.Commits.Count > 0 && p.CommitsPerSecond < MinCommitRate, "%d commits in a second, fewer than %d: look at the load of the nodes", p.CommitsPerSecond, MinCommitRate)
	return problems
}

//go:build long && unix

package e2e

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"
)

// actorStart is the start of one partition's actor, as its process has printed it.
type actorStart struct {
	member         *member
	partition      int
	token          uint64
	began, stopped time.Time
}

// feedCluster runs runFeeds on five nodes with the default timeouts.
type feedCluster struct {
	*cluster
	partitions int
}

func (c feedCluster) start(m *member) {
	m.app = true
	writeFile(c.t, m.config, []byte(m.yaml()))
	m.runProgram(os.Args[0], []string{fmt.Sprint(feedsEnvironment, "=", c.partitions)}, m.config)
}

// starts returns the actors of each partition, in the order of their tokens.
func (c feedCluster) starts() map[int][]*actorStart {
	byToken := map[uint64]*actorStart{}
	for _, m := range c.members {
		for _, line := range m.log.lines("feed ") {
			s, what, nanos := &actorStart{member: m}, "", int64(0)
			if _, err := fmt.Sscanf(line, "feed %d %d %s %d", &s.partition, &s.token, &what, &nanos); err != nil {
				continue
			}
			if s.began = time.Unix(0, nanos); what == "starts" {
				byToken[s.token] = s
			} else {
				byToken[s.token].stopped = s.began
			}
		}
	}
	all := map[int][]*actorStart{}
	for _, token := range slices.Sorted(maps.Keys(byToken)) {
		all[byToken[token].partition] = append(all[byToken[token].partition], byToken[token])
	}
	return all
}

// counts returns how many of the newest actors run on each member.
func (c feedCluster) counts() []int {
	counts := make([]int, len(c.members))
	for _, starts := range c.starts() {
		if newest := starts[len(starts)-1]; newest.stopped.IsZero() {
			counts[newest.member.id-1]++
		}
	}
	return counts
}

// awaitEven waits for an even spread, and reports how long that took since a time, and the longest silence of a partition
// that has moved. Those moves are planned, so their actors must not overlap.
func (c feedCluster) awaitEven(what string, since time.Time) {
	c.until("the actors are spread evenly "+what, patience, func(context.Context) error {
		counts, sum := c.counts(), 0
		for _, count := range counts {
			sum += count
		}
		if sum != c.partitions || slices.Max(counts)-slices.Min(counts) > 1 {
			return fmt.Errorf("the nodes run %v", counts)
		}
		return nil
	})
	var silence, last time.Duration
	moves := 0
	for _, starts := range c.starts() {
		for i := 1; i < len(starts); i++ {
			if before, s := starts[i-1], starts[i]; s.began.After(since) {
				if before.stopped.IsZero() || before.stopped.After(s.began) {
					c.t.Errorf("%s, %+v overlaps with %+v", what, s, before)
				}
				silence, last, moves = max(silence, s.began.Sub(before.stopped)), max(last, s.began.Sub(since)), moves+1
			}
		}
	}
	c.t.Logf("%s: spread %v after %.1f s and %d moves, each silent for at most %.3f s", what, c.counts(), last.Seconds(), moves, silence.Seconds())
}

// loses signals a member, waits until its actors run elsewhere, and reports when the last has started.
func (c feedCluster) loses(what string, m *member, signal syscall.Signal) {
	since := time.Now()
	m.signal(signal)
	c.until("the actors are back "+what, patience, func(context.Context) error {
		return item{}.is(int64(c.counts()[m.id-1]), nil)
	})
	var silence time.Duration
	for _, starts := range c.starts() {
		silence = max(silence, starts[len(starts)-1].began.Sub(since))
	}
	c.t.Logf("%s: silent for %.3f s, spread %v", what, silence.Seconds(), c.counts())
}

// idles lets the groups quiesce, and requires that no actor starts meanwhile.
func (c feedCluster) idles(what string) {
	before := c.counts()
	since := time.Now()
	<-time.After(6 * time.Second) // what is tested is that nothing happens
	for _, starts := range c.starts() {
		if newest := starts[len(starts)-1]; newest.began.After(since) {
			c.t.Errorf("%s, the spread goes from %v to %v, with %+v", what, before, c.counts(), newest)
		}
	}
}

// TestOneActorForEachPartition is also the measurement in the manual. It isn't parallel, because a busy machine moves actors.
func TestOneActorForEachPartition(t *testing.T) {
	for _, partitions := range []int{12, 200} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			c := feedCluster{newCluster(t, 5), partitions}
			since := time.Now()
			for _, m := range c.members {
				c.start(m)
			}
			c.awaitEven("after the start", since)
			for _, m := range c.members[:2] {
				c.idles("at rest")
				c.loses("after a kill", m, syscall.SIGKILL)
				m.wait(patience)
				since = time.Now()
				c.start(m)
				c.awaitEven("after the return", since)
			}

			frozen := c.members[2]
			frozen.signal(syscall.SIGSTOP)
			time.AfterFunc(time.Second, func() { frozen.signal(syscall.SIGCONT) })
			c.idles("in a pause of a second")
			c.loses("after a freeze", frozen, syscall.SIGSTOP)
			since = time.Now()
			frozen.signal(syscall.SIGCONT)
			c.awaitEven("after the thaw", since)

			for _, m := range c.members {
				m.peers = []string{c.members[0].address(), c.members[1].address()}
			}
			since = time.Now()
			for _, m := range c.members {
				m.stop()
				c.start(m)
				c.ready(m)
			}
			t.Logf("the rolling restart took %.1f s", time.Since(since).Seconds())
			c.awaitEven("after a rolling restart", since)

			added := c.add(6)
			added.peers, since = c.members[0].peers, time.Now()
			c.start(added)
			c.awaitEven("after a join", since)
			c.noPanics()
		})
	}
}

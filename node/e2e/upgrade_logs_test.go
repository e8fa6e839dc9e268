//go:build long

package e2e

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// TestUpgradeKeepsLogs upgrades two of three nodes, takes both back, and then upgrades all three, while each partition
// of a replicated log has a writer and a reader that use all nodes in turn. After each step every node leads a partition,
// so each version follows the other. No event may be lost, doubled or out of order, in any node's copy.
func TestUpgradeKeepsLogs(t *testing.T) {
	t.Parallel()
	await.Long(t)
	c := newAppCluster(t, 3)
	previous, next := lastRelease().build(t), c.programs
	c.programs = previous
	c.enableLogs()
	c.start(c.members...)
	settings := compressedLogSettings // the smallest batches stay plain
	c.createLogs(len(c.members), settings)
	load := c.startLogLoad()
	load.goesOn()
	c.programs = next
	out, err := c.try(c.members[0], "topics", "trim", logTopic, "--all", "--dry-run")
	if err != nil {
		t.Errorf("a dry run on the release ends with %v:\n%s", err, out)
	}
	for _, log := range load.logs {
		c.must(log.expect("log-start", 0, 0))
	}
	restart := func(m *member, with programs, stop func(*member)) {
		t.Helper()
		stop(m)
		load.goesOn() // so that the node has to catch up
		load.trim()
		c.programs = with
		c.start(m)
		c.wait(m, 3)
		load.rotateLeaders()
		load.goesOn()
		for _, log := range load.logs {
			c.must(log.read(load.start, log.written.Load()))
		}
	}
	restart(c.members[0], next, c.stop)
	restart(c.members[1], next, c.stop)
	restart(c.members[0], previous, c.stop)
	restart(c.members[1], previous, c.stop)
	for _, m := range c.members {
		restart(m, next, c.stop)
	}
	if got := c.featureLevel(c.members[0]); got != metadata.FeatureLevel {
		t.Errorf("feature level %d after the upgrade, want %d", got, metadata.FeatureLevel)
	}
	restart(c.members[0], next, (*member).kill)
	load.end()
	for range c.members {
		load.rotateLeaders()
		for _, log := range load.logs {
			c.must(log.has(load.start, log.written.Load()))
		}
	}
	c.hasLogSettings(lastRelease(), settings)
	c.healthy(c.members[0])
	c.noPanics()
	t.Logf("%d events in the first partition", load.logs[0].written.Load())
}

// logLoad writes and reads one partition of logTopic for each node.
type logLoad struct {
	c         *appCluster
	logs      []*loadedLog
	start     int64 // of all logs
	rotations int
	end       func()
}

type loadedLog struct {
	appLog
	// begun is the end of the append that is under way, so that the reader can wait for its events.
	begun, written, seen atomic.Int64
}

func (c *appCluster) startLogLoad() *logLoad {
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	l := &logLoad{c: c, end: func() { cancel(); running.Wait() }}
	c.t.Cleanup(l.end)
	repeat := func(step func() error) {
		running.Go(func() {
			for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
				if err := step(); err != nil {
					c.t.Error(err)
					return
				}
			}
		})
	}
	for partition := range c.members {
		log := &loadedLog{appLog: appLog{c, partition}}
		l.logs = append(l.logs, log)
		repeat(func() error {
			to := log.begun.Add(logBatch)
			defer log.written.Store(to)
			return log.append(to-logBatch, to)
		})
		repeat(func() error {
			to := log.begun.Load()
			defer log.seen.Store(to)
			return log.read(log.seen.Load(), to)
		})
	}
	return l
}

// goesOn waits until further batches were written to each log, and read.
func (l *logLoad) goesOn() {
	l.c.t.Helper()
	for _, log := range l.logs {
		want := log.begun.Load() + 5*logBatch
		l.c.until(fmt.Sprint("partition ", log.partition, " goes on"), patience, func(context.Context) error {
			if l.c.t.Failed() {
				l.c.t.FailNow()
			}
			if seen := log.seen.Load(); seen < want {
				return fmt.Errorf("the reader is at %d, want %d", seen, want)
			}
			return nil
		})
	}
}

// trim removes the oldest batch of each log.
func (l *logLoad) trim() {
	l.start += logBatch
	for _, log := range l.logs {
		l.c.must(log.trim(l.start))
	}
}

// rotateLeaders lets each node lead another partition than after the last call.
func (l *logLoad) rotateLeaders() {
	l.c.t.Helper()
	l.rotations++
	for partition, log := range l.logs {
		log.isLedBy(uint64((partition+l.rotations)%len(l.logs) + 1))
	}
}

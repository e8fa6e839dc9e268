//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// These are the topic of internal/app/logs.go, and the number of events in each of its batches.
const (
	logTopic = "journeys"
	logBatch = 2
)

var logSettings = client.TopicSettings{"log.max_age": "7d", "log.max_bytes": "1GiB", "owner": "billing"}

type logBounds struct{ start, end int64 }

// recordedLogs returns the bounds of each recorded partition. The first has several segments, and begins inside one of
// them. The others are small, emptied and unused.
func (r release) recordedLogs() []logBounds {
	first := logBounds{160, 500}
	if r.level >= 10 { // segments get small only after a trim that is too large to linger
		first = logBounds{760, 1100}
	}
	return []logBounds{first, {0, 10}, {10, 10}, {0, 0}}
}

// unsyncedAppend kills the node when it has written a further batch to the first partition.
var unsyncedAppend = killPoint{
	name: "unsynced-append", file: "ringactor/topiclog/internal/segments/log.go", function: "func (l *log) Sync(",
	when: "func() bool { _, end := l.Bounds(); return end.Offset > 1100 }()",
}

// logsArchive has the data directories "stopped" and "torn". In the latter, the first partition ends in a part of a batch.
func (r release) logsArchive() string {
	return filepath.Join("testdata", "released", r.commit+"-logs.zip")
}

// TestReleasedLogsGoOn runs this version on the replicated logs of a release. It reads every event, repeats the last
// append, and appends more. After a crash it does all that again.
func TestReleasedLogsGoOn(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if !r.hasLogs() {
			continue
		}
		if _, err := os.Stat(r.logsArchive()); err != nil && *recordReleases {
			r.recordLogs(t)
		}
		for _, source := range []string{"stopped", "torn"} {
			t.Run(r.commit+"/"+source, func(t *testing.T) {
				t.Parallel()
				c, m := newRecordedCluster(t)
				c.enableLogs()
				c.unpack(r.logsArchive(), source)
				if files := m.segmentsOfFirstLog(); len(files) < 2 {
					t.Fatalf("the release has left the segments %q, want several", files)
				}
				const more = 20
				for round := range int64(2) {
					c.startAfter(time.Duration(2+round) * time.Minute)
					c.hasLogSettings(r, logSettings)
					for partition, bounds := range r.recordedLogs() {
						log, end := appLog{c, partition}, bounds.end+round*more
						if end > bounds.start || end > 0 && r.hasLogsVersion2() { // which keeps the stamps of an emptied log
							c.must(log.append(end-logBatch, end))
						}
						c.must(log.has(bounds.start, end))
						c.must(log.append(end, end+more))
						c.must(log.has(bounds.start, end+more))
					}
					c.healthy(m)
					m.kill()
				}
				c.noPanics()
			})
		}
	}
}

func (r release) recordLogs(t *testing.T) {
	out := t.TempDir()
	c, m := newRecordedCluster(t)
	c.programs = r.buildIn(t, t.TempDir(), unsyncedAppend)
	c.enableLogs()
	m.environment = append(m.environment, killEnvironment+"="+unsyncedAppend.name)
	c.startAfter(0)
	c.createLogs(len(r.recordedLogs()), logSettings)
	first := appLog{c, 0}
	c.must(first.append(0, 610))
	c.must(first.trim(600)) // from now on its segments are small
	c.must(first.append(610, 900))
	c.stop(m) // for a second epoch
	c.startAfter(30 * time.Second)
	for partition, bounds := range r.recordedLogs() {
		log := appLog{c, partition}
		end, err := log.ask("log-end", 0, 0)
		c.must(err)
		c.must(log.append(end, bounds.end))
		if bounds.start > 0 {
			c.must(log.trim(bounds.start))
		}
	}
	c.stop(m)
	m.keepDataDir(filepath.Join(out, "stopped"))

	c.startAfter(time.Minute)
	if _, err := c.call(t.Context(), "log-append", "0", 0, r.recordedLogs()[0].end); err == nil || m.wait(patience) != -1 {
		t.Fatalf("the process is not killed in its append: %v", err)
	}
	files := m.segmentsOfFirstLog()
	last, err := os.Stat(files[len(files)-1])
	c.must(err)
	c.must(os.Truncate(files[len(files)-1], last.Size()-100)) // as a power failure could
	m.keepDataDir(filepath.Join(out, "torn"))
	pack(t, out, r.logsArchive())
}

func (m *member) segmentsOfFirstLog() []string {
	files, _ := filepath.Glob(filepath.Join(m.dataDir(), "logs", logTopic, "*-0.*.seg"))
	return files
}

func (c *appCluster) enableLogs() {
	c.flags = []string{"-partitions", "1"}
	for _, m := range c.members {
		m.environment = append(m.environment, "APP_LOG="+logTopic)
	}
}

func (c *appCluster) createLogs(partitions int, settings client.TopicSettings) {
	c.t.Helper()
	c.wait(c.members[0], len(c.members))
	topic := client.CreateTopic{Name: logTopic, Partitions: uint32(partitions), ReplicationFactor: uint32(c.replicas)}
	_, err := c.api.CreateTopicWith(c.t.Context(), topic, client.TopicOptions{Settings: &settings})
	c.must(err)
}

// hasLogSettings requires the settings with which a release has created logTopic, and those that it adds by default.
func (c *appCluster) hasLogSettings(r release, given client.TopicSettings) {
	c.t.Helper()
	want := maps.Clone(given)
	if r.hasSafeDefaults() {
		want["log.records"] = "true"
		want["log.key_hash"] = "murmur2"
	}
	topic, err := c.api.Topic(c.t.Context(), logTopic)
	c.must(err)
	if !maps.Equal(topic.Settings, want) {
		c.t.Fatalf("got the settings %v, want %v", topic.Settings, want)
	}
}

// appLog is a partition of logTopic. Its methods repeat a request that fails, but not one that gets a wrong answer.
type appLog struct {
	c         *appCluster
	partition int
}

func (l appLog) ask(route string, id, amount int64) (offset int64, err error) {
	ctx, cancel := context.WithTimeout(l.c.t.Context(), patience)
	defer cancel()
	err = eventually(ctx, func() (err error) {
		offset, err = l.c.call(ctx, route, fmt.Sprint(l.partition), id, amount)
		return err
	})
	return offset, err
}

// expect requires that a route answers with the offset that it is given.
func (l appLog) expect(route string, id, offset int64) error {
	if err := (item{value: offset}).is(l.ask(route, id, offset)); err != nil {
		return fmt.Errorf("%s in partition %d: %w", route, l.partition, err)
	}
	return nil
}

func (l appLog) append(from, to int64) (err error) {
	for offset := from; err == nil && offset < to; offset += logBatch {
		err = l.expect("log-append", 0, offset)
	}
	return err
}

func (l appLog) trim(before int64) error { return l.expect("log-trim", 0, before) }

func (l appLog) read(from, to int64) error {
	if from == to {
		return nil
	}
	return l.expect("log-read", from, to)
}

// has requires exactly the events between two offsets.
func (l appLog) has(start, end int64) error {
	return errors.Join(l.read(start, end), l.expect("log-start", 0, start), l.expect("log-end", 0, end))
}

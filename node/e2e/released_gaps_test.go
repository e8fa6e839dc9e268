//go:build long

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

var compressedLogSettings = client.TopicSettings{"log.compression": "s2", "log.max_age": "7d"}

// These are the partitions in a gapsArchive.
const (
	intactLog = iota
	logWithOpenGap
	logWithAcceptedGap
	compressedLogs // their number
)

// Each of them has compressedEvents, with more than 250 KiB. A gap is the batch at gapOffset.
const compressedEvents, gapOffset = 40, 10

// consumedCounters were set after the consumer had passed their events, so it doubles them if it loses its cursor.
// The cursor after the first is in a snapshot, and the cursor after the second only in Raft's log.
var consumedCounters = []item{{"consumed-snapshot", 3}, {"consumed-log", 5}}

// gapsArchive has the data directories "killed" and "stopped", with compressed logs and a consumer.
func (r release) gapsArchive() string {
	return filepath.Join("testdata", "released", r.commit+"-gaps.zip")
}

// TestReleasedGapsAndCursorsStay runs this version on the compressed logs of a release, two of which are damaged. All
// intact events must be there, only the accepted gap may count as accepted, and a consumer must go on at its cursor.
func TestReleasedGapsAndCursorsStay(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if !r.hasLogsVersion2() {
			continue
		}
		if _, err := os.Stat(r.gapsArchive()); err != nil && *recordReleases {
			r.recordGaps(t)
		}
		for _, source := range []string{"killed", "stopped"} {
			t.Run(r.commit+"/"+source, func(t *testing.T) {
				t.Parallel()
				c, m := newConsumingCluster(t)
				c.unpack(r.gapsArchive(), source)
				if _, content := m.logFile(intactLog, "head"); len(content) > 32<<10 {
					t.Fatalf("the release has stored %d bytes, so its batches aren't compressed", len(content))
				}
				const more = 20
				for round := range int64(2) {
					c.startAfter(time.Duration(2+round) * time.Minute)
					end := compressedEvents + round*more
					for partition := range compressedLogs {
						c.must(appLog{c, partition}.append(end-logBatch, end+more)) // the first batch is a repeat
					}
					c.hasLogSettings(r, compressedLogSettings)
					c.hasRecordedGaps(end + more)
					for _, counter := range consumedCounters {
						c.until("the consumer goes on", patience, func(ctx context.Context) error { return checkConsumed(ctx, c, counter) })
					}
					m.kill()
				}
				c.noPanics()
			})
		}
	}
}

func newConsumingCluster(t *testing.T) (*appCluster, *member) {
	c, m := newRecordedCluster(t)
	c.enableLogs()
	m.environment = append(m.environment, "APP_CONSUMER=1")
	return c, m
}

func (r release) recordGaps(t *testing.T) {
	out := t.TempDir()
	c, m := newConsumingCluster(t)
	c.programs = r.build(t)
	c.startAfter(0)
	c.createLogs(compressedLogs, compressedLogSettings)
	for partition := range compressedLogs {
		c.must(appLog{c, partition}.append(0, compressedEvents))
	}
	c.must(writeConsumed(t.Context(), c, consumedCounters[0]))
	c.must(c.snapshotAll(t.Context()))
	c.stop(m)

	appLog{c, logWithOpenGap}.damage()
	appLog{c, logWithAcceptedGap}.damage()
	c.startAfter(30 * time.Second)
	appLog{c, logWithAcceptedGap}.hasGap(compressedEvents, openGapError)
	c.must(c.api.AcceptLostEvents(t.Context(), logTopic, logWithAcceptedGap))
	c.hasRecordedGaps(compressedEvents)
	c.must(writeConsumed(t.Context(), c, consumedCounters[1]))
	m.kill()
	m.keepDataDir(filepath.Join(out, "killed"))

	c.startAfter(time.Minute)
	c.hasRecordedGaps(compressedEvents)
	c.stop(m)
	m.keepDataDir(filepath.Join(out, "stopped"))
	pack(t, out, r.gapsArchive())
}

// These are from the texts of topiclog.GapError and topiclog.LostError.
const openGapError, acceptedGapError = "are damaged in all copies;", "the cursor can't be continued"

func (c *appCluster) hasRecordedGaps(end int64) {
	c.t.Helper()
	c.must(appLog{c, intactLog}.has(0, end))
	appLog{c, logWithOpenGap}.hasGap(end, openGapError)
	appLog{c, logWithAcceptedGap}.hasGap(end, acceptedGapError)
}

// hasGap requires an error with some text at gapOffset, and all events outside of that batch.
func (l appLog) hasGap(end int64, text string) {
	l.c.t.Helper()
	l.c.until(fmt.Sprint("partition ", l.partition, " has its gap"), patience, func(ctx context.Context) error {
		_, err := l.c.call(ctx, "log-read", fmt.Sprint(l.partition), gapOffset, end)
		if !strings.Contains(fmt.Sprint(err), text) {
			return errors.Join(fmt.Errorf("a reader isn't told %q", text), err)
		}
		return nil
	})
	l.c.must(errors.Join(l.read(0, gapOffset), l.read(gapOffset+logBatch, end), l.expect("log-end", 0, end)))
}

// logFile returns a node's file of a partition by its suffix. The head contains all events of a small log.
func (m *member) logFile(partition int, suffix string) (name string, content []byte) {
	m.c.t.Helper()
	names, _ := filepath.Glob(filepath.Join(m.dataDir(), "logs", logTopic, fmt.Sprintf("*-%d.%s", partition, suffix)))
	if len(names) != 1 {
		m.c.t.Fatalf("partition %d has the %s files %q on node %d, want one", partition, suffix, names, m.id)
	}
	content, err := os.ReadFile(names[0])
	m.c.must(err)
	return names[0], content
}

// eventPrefix returns how an event begins. Compression leaves the first bytes of a batch readable.
func eventPrefix(partition int, offset int64) []byte {
	return fmt.Appendf(nil, "%d/%d ", partition, offset)
}

// damage flips a bit of the event at gapOffset.
func (l appLog) damage() {
	name, content := l.c.members[0].logFile(l.partition, "head")
	at := bytes.Index(content, eventPrefix(l.partition, gapOffset))
	if at < 0 {
		l.c.t.Fatalf("%s lacks event %d", name, gapOffset)
	}
	content[at] ^= 1
	writeFile(l.c.t, name, content)
}

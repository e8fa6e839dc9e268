//go:build long

package e2e

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// These are the partitions in a journalArchive.
const (
	// logWithHiddenElection was led by node 3 until its end was gapOffset. The other two copies have a gap from
	// hiddenFrom to one batch after that election, so only their states say which of node 3's batches belong to the log.
	logWithHiddenElection = iota
	// logWithWriterTable is empty. Only its tables of writers contain the stamp of the batch at tableOnlyOffset.
	logWithWriterTable
	// From firstBusyLog on, the partitions were written at the same time, so they shared the journals.
	firstBusyLog
	journaledLogs = firstBusyLog + 32 // their number
)

const (
	journaledEvents = 60 // the end of each partition
	hiddenFrom      = 4
	// A table keeps eight stamps of each writer, and a log's state keeps five.
	tableOnlyOffset = journaledEvents - 8*logBatch
)

// journalArchive has the data directories "1", "2" and "3". The third node was killed early, and the others lost their power later.
func (r release) journalArchive() string {
	return filepath.Join("testdata", "released", r.commit+"-journal.zip")
}

// TestReleasedJournalsAndTablesStay runs this version on a cluster of a release after a power failure. Events that only the
// journals contain must be there, a repeat that only a table of writers knows must be recognized, and a former leader must fill
// a gap up to an election that the other copies only remember.
func TestReleasedJournalsAndTablesStay(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if !r.hasJournal() {
			continue
		}
		if _, err := os.Stat(r.journalArchive()); err != nil && *recordReleases {
			t.Run(r.commit+"/record", r.recordJournals) // a subtest gives the ports back
		}
		t.Run(r.commit, func(t *testing.T) {
			c := newJournalCluster(t)
			files, err := zip.OpenReader(r.journalArchive())
			if err != nil {
				t.Fatalf("%v: a new release writes its data with -e2e.record", err)
			}
			defer func() { _ = files.Close() }()
			for _, m := range c.members {
				c.extract(files, fmt.Sprint(m.id), m.dataDir())
			}
			c.needsJournals()
			c.startAfter(2 * time.Minute)

			c.must(eachBusyLog(c, func(log appLog) error {
				return errors.Join(log.expect("log-end", 0, journaledEvents), log.expect("log-start", 0, 0))
			}))
			c.must(eachBusyLog(c, func(log appLog) error { return log.append(journaledEvents-logBatch, journaledEvents+logBatch) }))
			c.must(eachBusyLog(c, func(log appLog) error { return log.has(0, journaledEvents+logBatch) }))

			emptied := appLog{c, logWithWriterTable}
			// Node 3 has never had the batches, so it gets only the stamps of the log's state.
			emptied.isLedBy(1)
			c.must(emptied.append(tableOnlyOffset, journaledEvents)) // all of them are repeats
			c.must(emptied.has(journaledEvents, journaledEvents))

			appLog{c, logWithHiddenElection}.hasGap(journaledEvents, openGapError)
			c.noPanics()
		})
	}
}

func newJournalCluster(t *testing.T) *appCluster {
	t.Helper()
	c := newRecordedNodes(t, 3)
	c.useRecordedPorts(recordedJournalPort)
	c.enableLogs()
	return c
}

// eachBusyLog calls a function for all busy partitions at once.
func eachBusyLog(c *appCluster, do func(appLog) error) error {
	failures := make([]error, journaledLogs)
	var running sync.WaitGroup
	for partition := firstBusyLog; partition < journaledLogs; partition++ {
		running.Go(func() { failures[partition] = do(appLog{c, partition}) })
	}
	running.Wait()
	return errors.Join(failures...)
}

// needsJournals requires a partition whose last batch is in no node's segment.
func (c *appCluster) needsJournals() {
	c.t.Helper()
	count := 0
	for partition := firstBusyLog; partition < journaledLogs; partition++ {
		copies := 0
		for _, m := range c.members {
			if _, content := m.logFile(partition, "head"); bytes.Contains(content, eventPrefix(partition, journaledEvents-logBatch)) {
				copies++
			}
		}
		if copies == 0 {
			count++
		}
	}
	if c.t.Logf("only the journals contain the ends of %d partitions", count); count == 0 {
		c.t.Fatal("the release has left nothing to replay")
	}
}

func (r release) recordJournals(t *testing.T) {
	out := t.TempDir()
	c := newJournalCluster(t)
	c.programs = r.build(t)
	survivors, formerLeader := c.members[:2], c.members[2]
	c.startAfter(0)
	c.createLogs(journaledLogs, compressedLogSettings)
	c.wait(formerLeader, len(c.members))

	hidden := appLog{c, logWithHiddenElection}
	hidden.isLedBy(uint64(formerLeader.id))
	c.must(hidden.append(0, gapOffset))
	formerLeader.kill()
	c.must(hidden.append(gapOffset, journaledEvents))
	for _, m := range survivors {
		c.until(fmt.Sprint("node ", m.id, " has stored the election"), patience, func(context.Context) error {
			_, state := m.logFile(logWithHiddenElection, "state")
			if _, landmarks, _ := bytes.Cut(state, []byte("RVTMRK01")); len(landmarks) == 0 || landmarks[0] <= 1 { // their length
				return errors.New("its state has no end of an epoch")
			}
			return nil
		})
	}

	const lingering = 5 * time.Minute // so long the batches of a small trim stay in the files
	emptied := appLog{c, logWithWriterTable}
	c.must(emptied.append(0, journaledEvents))
	c.must(emptied.trim(journaledEvents))
	for _, m := range survivors {
		c.until(fmt.Sprint("node ", m.id, " has emptied its copy"), lingering+patience, func(context.Context) error {
			if _, content := m.logFile(logWithWriterTable, "head"); bytes.Contains(content, eventPrefix(logWithWriterTable, tableOnlyOffset)) {
				return errors.New("its segment still contains the batch")
			}
			return nil
		})
	}

	for offset := int64(0); offset < journaledEvents; offset += logBatch { // in step, so that no log is idle and leaves its journal
		c.must(eachBusyLog(c, func(log appLog) error { return log.append(offset, offset+logBatch) }))
	}
	for _, m := range survivors {
		m.kill()
	}
	for _, m := range survivors {
		m.dropUnsyncedFrames()
		m.hideElection()
	}
	c.needsJournals()
	for _, m := range c.members {
		m.keepDataDir(filepath.Join(out, fmt.Sprint(m.id)))
	}
	pack(t, out, r.journalArchive())
}

func (l appLog) isLedBy(leader uint64) {
	l.c.t.Helper()
	l.c.until(fmt.Sprint("node ", leader, " leads partition ", l.partition), patience, func(ctx context.Context) error {
		topic, err := l.c.api.Topic(ctx, logTopic)
		if err != nil || topic.Partitions[l.partition].Leader == leader {
			return err
		}
		return errors.Join(fmt.Errorf("the partition is %+v", topic.Partitions[l.partition]),
			l.c.api.ElectLeader(ctx, logTopic, uint32(l.partition), client.ElectLeader{Node: leader}))
	})
}

// hideElection overwrites the batches from hiddenFrom up to the first of the next epoch, as a bad disk could.
func (m *member) hideElection() {
	name, content := m.logFile(logWithHiddenElection, "head")
	from := bytes.Index(content, eventPrefix(logWithHiddenElection, hiddenFrom))
	to := bytes.Index(content, eventPrefix(logWithHiddenElection, gapOffset))
	if from < 0 || to < from {
		m.c.t.Fatalf("%s lacks the events around the election", name)
	}
	clear(content[from : to+1])
	writeFile(m.c.t, name, content)
}

// dropUnsyncedFrames does to the logs of a killed node what a power failure could: it cuts each off where its latest base
// record says that it was synced. It understands a journal of version 1 that hasn't wrapped, and logs with one segment.
func (m *member) dropUnsyncedFrames() {
	const commitHeaderSize, commitLengthAt = 44, 24
	folder := filepath.Join(m.dataDir(), "logs")
	journal, err := os.ReadFile(filepath.Join(folder, ".journal"))
	m.c.must(err)
	synced := map[string]int64{}
	for {
		at := bytes.Index(journal, []byte("RVTCMT01"))
		if at < 0 {
			break
		}
		length := binary.LittleEndian.Uint64(journal[at+commitLengthAt:])
		journal = journal[at+commitHeaderSize:]
		for records := bytes.NewBuffer(journal[:length]); records.Len() > 0; {
			var salt, saves, pos, offset, isBase, prefixLength, framesLength uint64
			for _, field := range []*uint64{&salt, &saves, &pos, &offset, &isBase, &prefixLength, &framesLength} {
				*field, err = binary.ReadUvarint(records)
				m.c.must(err)
			}
			if prefix := string(records.Next(int(prefixLength))); isBase == 1 {
				synced[prefix] = int64(offset)
			}
			records.Next(int(framesLength))
		}
	}
	for prefix, size := range synced {
		m.c.must(os.Truncate(filepath.Join(folder, prefix+"head"), size))
	}
}

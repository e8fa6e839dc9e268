//go:build long

package e2e

import (
	"archive/zip"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// brokerArchive has the folders "moving" and "recovering". Each has the data directories of three processes of
// node/examples/broker, with the files of its topic.
func (r release) brokerArchive() string {
	return filepath.Join("testdata", "released", r.commit+"-broker.zip")
}

const (
	recordedTopic = "orders"
	// The lines take more than a follower fetches at a time. The first half is written before the move or the backup.
	recordedLines, recordedLineBytes = 48, 64 << 10
	// Each of these ports and the six after it are those of recorded clusters, whose nodes have stored each other's
	// addresses. freePorts returns none of them.
	recordedBrokerPort, recordedJournalPort, recordedGrownJournalPort = 10_900, 10_910, 10_920
)

// halfCopied kills a new replica after its first fetch, of which its leader never learns.
var halfCopied = killPoint{
	name: "half-copied", file: "node/examples/broker/eventlog/replica.go", function: "func (r *replica) answerPoll(", when: "r.disk.end.Offset > 0",
}

// TestReleasedTopicsGoOn runs this version of the example broker on what a release left when it was killed during
// the move of a partition, and during the search for its best copy after a restore. Both must wait for the third
// node, and then end without the loss of a line.
func TestReleasedTopicsGoOn(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if !r.hasTracking() {
			continue
		}
		if _, err := os.Stat(r.brokerArchive()); err != nil && *recordReleases {
			r.recordBroker(t)
		}
		t.Run(r.commit+"/moving", func(t *testing.T) {
			b := openRecordedBroker(t, r, "moving")
			if had, has := b.logBytes(b.members[2]), b.logBytes(b.members[0]); had < recordedLineBytes || had >= has/2 {
				t.Fatalf("the new replica has %d of %d bytes, want a part of the first half", had, has)
			}
			b.runAll(b.members[:2]...)
			b.awaitPartition(recordedTopic, "the move waits for node 3", waitsForThirdReplica)
			b.hasLines(recordedLines)
			b.runAll(b.members[2])
			b.awaitReplicas(1, 3)
			b.until("node 2 has dropped its file", patience, func(context.Context) error {
				return item{}.is(b.logBytes(b.members[1]), nil)
			})
			b.goesOnAt(b.members[2])
		})
		t.Run(r.commit+"/recovering", func(t *testing.T) {
			b := openRecordedBroker(t, r, "recovering")
			b.runAll(b.members[:2]...)
			b.awaitPartition(recordedTopic, "the recovery waits for node 3", waitsForThirdAnswer)
			b.runAll(b.members[2])
			b.awaitReplicas(1, 2, 3)
			b.goesOnAt(b.members[0]) // which lacked the second half
		})
	}
}

func waitsForThirdReplica(p client.Partition) bool {
	return p.Move != nil && !p.Move.Started.IsZero() && sameNodes(p.Move.From, 1, 2) && sameNodes(p.Move.To, 1, 3) && sameNodes(p.ISR, 1, 2)
}

func waitsForThirdAnswer(p client.Partition) bool {
	return p.State == "recovering" && p.Leader == 0 && sameNodes(p.Unanswered, 3)
}

func sameNodes(got []uint64, want ...uint64) bool {
	return slices.Equal(slices.Sorted(slices.Values(got)), want)
}

// recordedBroker is a cluster of the example broker with one topic, which has one partition.
type recordedBroker struct{ brokerRun }

func newRecordedBroker(t *testing.T, program string) *recordedBroker {
	t.Helper()
	b := &recordedBroker{brokerRun{example: newExampleOf(t, program)}}
	b.useRecordedPorts(recordedBrokerPort)
	for _, m := range b.members {
		m.peers = []string{b.members[0].address()}
	}
	return b
}

// useRecordedPorts gives three nodes the ports after the first, which serves as a lock until the test ends.
func (c *cluster) useRecordedPorts(first int) {
	c.t.Helper()
	c.until("no other test has the recorded ports", patience, func(context.Context) error {
		lock, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", first))
		if err == nil {
			c.t.Cleanup(func() { _ = lock.Close() })
		}
		return err
	})
	for _, m := range c.members {
		m.main, m.gossip = first+m.id, first+3+m.id
	}
}

func openRecordedBroker(t *testing.T, r release, folder string) *recordedBroker {
	t.Helper()
	await.Long(t)
	b := newRecordedBroker(t, mustBuild(t, "node/examples/broker"))
	files, err := zip.OpenReader(r.brokerArchive())
	if err != nil {
		t.Fatalf("%v: a new release writes its data with -e2e.record", err)
	}
	defer func() { _ = files.Close() }()
	for _, m := range b.members {
		b.extract(files, fmt.Sprint(folder, "/", m.id), m.dataDir())
	}
	return b
}

func (b *recordedBroker) runAll(members ...*member) {
	b.t.Helper()
	for _, m := range members {
		b.run(m)
	}
	b.ready(members...)
}

// killAndKeep kills the nodes that still run, and copies all data directories.
func (b *recordedBroker) killAndKeep(to string) {
	for _, m := range b.members {
		m.kill()
	}
	for _, m := range b.members {
		m.keepDataDir(filepath.Join(to, fmt.Sprint(m.id)))
	}
}

func recordedLine(number int) string {
	return fmt.Sprintf("%0*d\n", recordedLineBytes, number)
}

func (b *recordedBroker) addLines(from, to int) {
	b.t.Helper()
	var lines strings.Builder
	for number := from; number < to; number++ {
		lines.WriteString(recordedLine(number))
	}
	b.must(b.client(strings.NewReader(lines.String()), nil, "produce", recordedTopic))
}

// hasLines requires exactly so many lines, in their order. A line may be repeated, as after an unknown outcome.
func (b *recordedBroker) hasLines(count int) {
	b.t.Helper()
	b.until(fmt.Sprint("the topic has ", count, " lines"), patience, func(context.Context) error {
		var out strings.Builder
		b.must(b.client(nil, &out, "consume", recordedTopic))
		lines := slices.Compact(slices.Collect(strings.Lines(out.String())))
		for number, line := range lines {
			if line != recordedLine(number) {
				b.t.Fatalf("line %d is %.40q", number, strings.TrimLeft(line, "0"))
			}
		}
		return item{value: int64(count)}.is(int64(len(lines)), nil) // a leader that was just replaced may report too few
	})
}

// logBytes returns the size of a node's file of the partition, or 0.
func (b *recordedBroker) logBytes(m *member) (size int64) {
	files, _ := filepath.Glob(filepath.Join(m.dataDir(), "events", recordedTopic, "*.log"))
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			size += info.Size()
		}
	}
	return size
}

func (b *recordedBroker) awaitReplicas(nodes ...uint64) {
	b.t.Helper()
	b.awaitPartition(recordedTopic, fmt.Sprint("the replicas ", nodes, " are in sync"), func(p client.Partition) bool {
		return p.Move == nil && p.State == "online" && sameNodes(p.Replicas, nodes...) && sameNodes(p.ISR, nodes...)
	})
}

// goesOnAt reads all recorded lines from a node's own file, and adds another line.
func (b *recordedBroker) goesOnAt(m *member) {
	b.t.Helper()
	b.leadsPartition(m, recordedTopic)
	b.hasLines(recordedLines)
	b.addLines(recordedLines, recordedLines+1)
	b.hasLines(recordedLines + 1)
	b.noPanics()
}

// recordBroker lets the release write its brokerArchive. Each cluster is a subtest, which gives the ports back.
func (r release) recordBroker(t *testing.T) {
	out, program := t.TempDir(), filepath.Join(t.TempDir(), "broker")
	goIn(t, r.checkOut(t, halfCopied), "build", "-o", program, "./node/examples/broker")
	if t.Run("record a move", func(t *testing.T) { newRecordedBroker(t, program).recordMove(filepath.Join(out, "moving")) }) &&
		t.Run("record a recovery", func(t *testing.T) { newRecordedBroker(t, program).recordRecovery(r, filepath.Join(out, "recovering")) }) {
		pack(t, out, r.brokerArchive())
	}
}

func (b *recordedBroker) recordMove(to string) {
	first, added := b.members[0], b.members[2]
	added.environment = []string{killEnvironment + "=" + halfCopied.name}
	b.runAll(b.members...)
	b.wait(first, 3)
	b.command(first, "topics", "create", recordedTopic, "--partitions", "1", "--replication-factor", "2")
	b.command(first, "topics", "reassign", recordedTopic, "0", "--to", "1,2")
	b.awaitReplicas(1, 2)
	b.addLines(0, recordedLines/2)
	b.must(b.snapshotAll(b.t.Context()))
	b.command(first, "topics", "reassign", recordedTopic, "0", "--to", "1,3")
	if code := added.wait(patience); code != -1 {
		b.t.Fatalf("node 3 exits with %d, and is not killed", code)
	}
	b.addLines(recordedLines/2, recordedLines)
	b.awaitPartition(recordedTopic, "the move waits for node 3", waitsForThirdReplica)
	b.killAndKeep(to)
}

// recordRecovery restores the backup on a node whose copy is older than the others.
func (b *recordedBroker) recordRecovery(r release, to string) {
	first := b.members[0]
	b.runAll(b.members...)
	b.wait(first, 3)
	b.command(first, "topics", "create", recordedTopic, "--partitions", "1", "--replication-factor", "3")
	b.addLines(0, recordedLines/2)
	b.awaitReplicas(1, 2, 3)
	if r.hasSafeDefaults() { // the broker stores its topics itself
		b.command(first, "topics", "update", recordedTopic, "--set", "log.backup=false")
	}
	b.command(first, "backup", "save", "backup")
	b.stop(first)
	b.addLines(recordedLines/2, recordedLines)
	for _, m := range b.members {
		m.kill()
		m.wipeExceptEvents()
	}
	b.command(first, "backup", "restore", "backup", "--config", first.config)
	b.runAll(b.members[:2]...)
	b.awaitPartition(recordedTopic, "the recovery waits for node 3", waitsForThirdAnswer)
	b.killAndKeep(to)
}

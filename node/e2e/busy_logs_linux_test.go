//go:build long

package e2e

import (
	"bytes"
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

var (
	cutPartitions = flag.Int("e2e.cut-partitions", 3000, "the partitions of BenchmarkPowerCuts")
	cutProgram    = flag.String("e2e.cut-program", "", "another build of rivven-node for BenchmarkPowerCuts")
)

// busyLogs writes to all partitions of the topic "busy" in turn, and remembers what was acknowledged.
type busyLogs struct {
	recordedKafka
	valueBytes int
	sent       uint64

	mu sync.Mutex
	// acknowledged has the numbers of each partition's records by their offsets.
	acknowledged []map[int64]uint64
}

func (k recordedKafka) createBusyLogs(partitions, valueBytes int) *busyLogs {
	k.command(k.members[0], "topics", "create", "busy", "--partitions", fmt.Sprint(partitions))
	k.wait(k.members[0], len(k.members))
	l := &busyLogs{recordedKafka: k, valueBytes: valueBytes}
	for range partitions {
		l.acknowledged = append(l.acknowledged, map[int64]uint64{})
	}
	return l
}

// value begins with the record's number, which determines the rest.
func (l *busyLogs) value(number uint64) []byte {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], number)
	value := make([]byte, l.valueBytes)
	_, _ = rand.NewChaCha8(seed).Read(value)
	copy(value, seed[:8])
	return value
}

// write sends so many records to each partition, and calls last while the final ones are on their way.
func (l *busyLogs) write(rounds int, last func(*kgo.Client)) {
	producer := l.client(kgo.DefaultProduceTopic("busy"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(min(len(l.acknowledged), 1000)))
	defer producer.Close()
	ctx, cancel := context.WithTimeout(l.t.Context(), 3*patience)
	defer cancel()
	for range rounds {
		for partition := range l.acknowledged {
			l.sent++
			producer.Produce(ctx, &kgo.Record{Partition: int32(partition), Value: l.value(l.sent)}, l.onAnswer)
		}
	}
	l.must(ctx.Err())
	last(producer)
}

func (l *busyLogs) onAnswer(r *kgo.Record, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.acknowledged[r.Partition][r.Offset] = binary.BigEndian.Uint64(r.Value)
	}
}

// check reads all acknowledged records back, and returns their number.
func (l *busyLogs) check() (count int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, numbers := range l.acknowledged {
		count += len(numbers)
	}
	consumer := l.client(kgo.ConsumeTopics("busy"))
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(l.t.Context(), 3*patience)
	defer cancel()
	for missing := count; missing > 0; {
		for r := range consumer.PollFetches(ctx).RecordsAll() {
			number, ok := l.acknowledged[r.Partition][r.Offset]
			if !ok {
				continue
			}
			if !bytes.Equal(r.Value, l.value(number)) {
				l.t.Fatalf("offset %d of partition %d has the record %.8x, want %016x", r.Offset, r.Partition, r.Value, number)
			}
			missing--
		}
		if missing > 0 && ctx.Err() != nil {
			l.t.Fatalf("%d of %d acknowledged records are missing", missing, count)
		}
	}
	return count
}

func journalMiB(m *member) int64 {
	info, err := os.Stat(filepath.Join(logsOf(m), ".journal"))
	if err != nil {
		return 0
	}
	return info.Size() >> 20
}

func TestBusyLogsFitFewDescriptorsAndASmallDisk(t *testing.T) {
	inNamespaceWith(t, nodeFolder, func(n *network) {
		const partitions, rounds, diskMiB = 600, 20, 400
		limited := filepath.Join(n.dir, "limited")
		n.must(os.WriteFile(limited, fmt.Appendf(nil, "#!/bin/sh\nulimit -n 1024\nexec %q \"$@\"\n", n.programs.app), 0o700))
		n.programs = programs{node: limited}
		k := recordedKafka{n.appCluster, "127.0.0.1:9092"}
		for i, m := range k.members {
			m.moreYAML = fmt.Sprintf("  kafka:\n    bind_address: 127.0.0.1:%d\n", 9092+i)
			k.mountDisk(logsOf(m), diskMiB)
		}
		k.startAndWait(k.members...)
		l := k.createBusyLogs(partitions, 1000)
		l.write(rounds, func(producer *kgo.Client) {
			for _, m := range k.members {
				if size := journalMiB(m); size > diskMiB/64 {
					t.Errorf("the journal of node %d has %d MiB", m.id, size)
				}
			}
			k.must(producer.Flush(t.Context()))
		})
		if got := l.check(); got != partitions*rounds {
			t.Errorf("%d of %d records were acknowledged", got, partitions*rounds)
		}
		k.noPanics()
	})
}

// poweredDisk is a file system in a file, whose power can be cut.
type poweredDisk struct {
	*cluster
	image, dir string
}

func (c *cluster) newPoweredDisk(dir string) poweredDisk {
	d := poweredDisk{c, dir + ".img", dir}
	d.run("truncate", "--size=32G", d.image)
	d.run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", d.image)
	d.mount()
	c.t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return d
}

func (d poweredDisk) run(program string, args ...string) {
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		d.t.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
}

func (d poweredDisk) mount() { d.run("mount", "-o", "loop", d.image, d.dir) }

// cutPower makes ext4 stop at once. It writes nothing more from its cache, not even its own journal.
func (d poweredDisk) cutPower() {
	const shutdown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH
	dir, err := os.Open(d.dir)
	d.must(err)
	d.must(unix.IoctlSetPointerInt(int(dir.Fd()), shutdown, withoutFlush))
	d.must(dir.Close())
}

// BenchmarkPowerCuts cuts the power of all nodes at once, while each partition gets a few or many records of 7 KB. It
// reads all acknowledged records back, and reports how long the nodes take to return, and at last how long they take to
// shut down after a load. It needs root, for its loop devices.
func BenchmarkPowerCuts(b *testing.B) {
	if os.Geteuid() != 0 {
		b.Skip("needs root")
	}
	k := newStockKafka(b, 3)
	if *cutProgram != "" {
		k.programs.node = *cutProgram
	}
	var disks []poweredDisk
	for _, m := range k.members {
		disks = append(disks, k.newPoweredDisk(m.dataDir()))
		k.certify(k.ca, uint64(m.id), m.dataDir())
	}
	syscall.Sync() // for the certificates
	k.startAndWait(k.members...)
	l := k.createBusyLogs(*cutPartitions, 7000)
	flush := func(producer *kgo.Client) { k.must(producer.Flush(b.Context())) }
	for _, rounds := range []int{1, 2, 16} { // while the logs get their files, while they join the journal, and after its first lap
		var sizeMiB int64
		l.write(rounds, func(*kgo.Client) {
			sizeMiB = journalMiB(k.members[0])
			for _, m := range k.members {
				m.signal(syscall.SIGSTOP)
			}
			for i, m := range k.members {
				disks[i].cutPower()
				m.kill()
			}
		})
		for _, d := range disks {
			d.run("umount", d.dir)
			d.mount()
		}
		began := time.Now()
		k.start(k.members...)
		for _, m := range k.members {
			k.until("the node is ready", 3*patience, func(ctx context.Context) error {
				_, err := m.client().Ready(ctx)
				return err
			})
		}
		ready := time.Since(began)
		l.write(1, flush)
		resumed := time.Since(began)
		k.wait(k.members[0], len(k.members))
		whole := time.Since(began)
		memory := k.members[0].procField("status", "VmHWM:", 0) / 1000
		b.Logf("with a journal of %d MiB, the nodes are ready after %.1f s, each partition has taken a write after %.1f s, "+
			"and all are in sync after %.1f s, with %.0f MB", sizeMiB, ready.Seconds(), resumed.Seconds(), whole.Seconds(), memory)
		b.Logf("all %d acknowledged records are there", l.check())
		for _, m := range k.members {
			if lines := m.log.lines("may have lost its end"); len(lines) > 0 {
				b.Errorf("node %d: %s", m.id, lines[0])
			}
		}
	}
	l.write(2, flush)
	began := time.Now()
	k.members[0].stop()
	b.Logf("a graceful shutdown takes %.1f s, and leaves a journal of %d MiB", time.Since(began).Seconds(), journalMiB(k.members[0]))
}

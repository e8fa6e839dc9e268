//go:build long

package e2e

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

var savedLogMB = flag.Int("e2e.log-mb", 500, "the size of the logs in BenchmarkLogBackups")

const largeLogPartitions = 1000

// largeLogs is three nodes of the stock program, with encrypted restore points in a directory.
type largeLogs struct {
	*cluster
	producer *kgo.Client
	to, key  string
}

func startLargeLogs(b *testing.B, every time.Duration) *largeLogs {
	c := &largeLogs{cluster: newCluster(b, 3), to: b.TempDir()}
	c.key = filepath.Join(c.dir, "key")
	public, _ := c.operate("backup", "keygen", c.key)
	b.Setenv("RIVVEN_LOGS_TOPICS", "*")
	var brokers []string
	for i, port := range freeport.Ports(b, 3) {
		brokers = append(brokers, fmt.Sprint("127.0.0.1:", port))
		c.members[i].app = true // for the default timers
		c.members[i].environment = []string{
			"RIVVEN_BACKUP_TO=" + c.to,
			"RIVVEN_BACKUP_EVERY=" + every.String(),
			"RIVVEN_BACKUP_ENCRYPT_TO=" + public,
			"RIVVEN_KAFKA_BIND_ADDRESS=" + brokers[i],
		}
	}
	c.startNodes()
	c.ask("wait", "--nodes", "3")
	var err error
	c.producer, err = kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	c.must(err)
	b.Cleanup(c.producer.Close)
	return c
}

// BenchmarkLogBackups uploads random bytes in 1,000 partitions twice, alone and beside appends, and restores them.
func BenchmarkLogBackups(b *testing.B) {
	c := startLargeLogs(b, time.Hour)
	c.ask("topics", "create", "large", "--partitions", fmt.Sprint(largeLogPartitions))
	c.ask("topics", "create", "live", "--partitions", "16", "--set", "log.backup=false")
	c.ask("wait", "--timeout", "5m")
	c.fill()

	before := c.appendDuring(func() { <-time.After(15 * time.Second) })
	c.upload("alone", func(wait func()) { wait() })
	<-time.After(30 * time.Second) // the schedule's rest
	var during string
	c.upload("beside appends", func(wait func()) { during = c.appendDuring(wait) })
	b.Logf("appends: %s before, and %s during the upload", before, during)

	for _, m := range c.members {
		m.kill()
		m.wipe()
	}
	began := time.Now()
	_, memory := c.operate("backup", "restore", c.to, "--identity", c.key, "--config", c.members[0].config)
	b.Logf("the restore writes %.0f MB/s, with at most %d MB of memory", float64(*savedLogMB)/time.Since(began).Seconds(), memory/1e6)
	began = time.Now()
	c.startNodes()
	c.until("the loss is accepted", largeLimit, func(context.Context) error {
		return exec.Command(mustProgram(b), "topics", "elect", "--all", "--accept-loss", "--server", c.server()).Run()
	})
	c.ask("wait", "--nodes", "3", "--timeout", "30m")
	b.Logf("all replicas are back after %.0f s", time.Since(began).Seconds())
}

func (c *largeLogs) startNodes() {
	for _, m := range c.members {
		writeFile(c.t, m.config, []byte(m.yaml()))
		m.runProgram(mustProgram(c.t), m.environment, "run", "--config", m.config)
	}
}

func (c *largeLogs) server() string { return fmt.Sprint("127.0.0.1:", c.members[0].admin) }

func (c *largeLogs) ask(args ...string) { c.operate(append(args, "--server", c.server())...) }

func (c *largeLogs) operate(args ...string) (output string, peakBytes int64) {
	cmd := exec.Command(mustProgram(c.t), args...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.t.Fatalf("%v: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out)), cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss << 10
}

func (c *largeLogs) produce(topic string, partition int64, events, size int) {
	records := make([]*kgo.Record, events)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Partition: int32(partition), Value: make([]byte, size)}
		rand.Read(records[i].Value)
	}
	if err := c.producer.ProduceSync(c.t.Context(), records...).FirstErr(); err != nil {
		c.t.Error(err)
	}
}

func (c *largeLogs) fill() {
	var next atomic.Int64
	var callers sync.WaitGroup
	for range 16 {
		callers.Go(func() {
			for i := next.Add(1); i <= 4*int64(*savedLogMB); i = next.Add(1) {
				c.produce("large", i%largeLogPartitions, 25, 10_000)
			}
		})
	}
	callers.Wait()
}

// appendDuring lets 16 callers append single events of 1 KB as fast as they can.
func (c *largeLogs) appendDuring(wait func()) string {
	var isOver atomic.Bool
	var callers sync.WaitGroup
	times, began := make([][]time.Duration, 16), time.Now()
	for i := range times {
		callers.Go(func() {
			for !isOver.Load() && !c.t.Failed() {
				at := time.Now()
				c.produce("live", int64(i), 1, 1000)
				times[i] = append(times[i], time.Since(at))
			}
		})
	}
	wait()
	isOver.Store(true)
	callers.Wait()
	all := slices.Sorted(slices.Values(slices.Concat(times...)))
	return fmt.Sprintf("%.0f a second with a p99 of %v", float64(len(all))/time.Since(began).Seconds(), all[len(all)*99/100].Round(time.Millisecond))
}

// upload renews the backup, and notes the highest memory of any node during each fifth of it. A renewal also
// makes the cluster read its earlier points back.
func (c *largeLogs) upload(name string, around func(wait func())) {
	uploadedMB := func() (sum float64) {
		for _, m := range c.members {
			sum += m.metric(c.t.Context(), "rivven_backup_uploaded_bytes_total") / 1e6
		}
		return sum
	}
	memoryMB := func() (highest int) {
		for _, m := range c.members {
			highest = max(highest, int(m.procField("status", "RssAnon:", 0)*1024/1e6))
		}
		return highest
	}
	size, before, idle, began := float64(*savedLogMB), uploadedMB(), memoryMB(), time.Now()
	var peaks [5]int
	c.ask("backup", "renew")
	around(func() {
		for done := 0.0; done < size && time.Since(began) < largeLimit; done = uploadedMB() - before {
			fifth := int(5 * max(done, 0) / size)
			peaks[fifth] = max(peaks[fifth], memoryMB())
			<-time.After(500 * time.Millisecond)
		}
	})
	c.t.Logf("%s, the upload has %.0f MB/s; a node has at most %d MB of memory before, and %v in each fifth", name, size/time.Since(began).Seconds(), idle, peaks)
	api := c.members[0].client()
	c.until("the point is whole", largeLimit, func(ctx context.Context) error {
		s, err := api.Status(ctx)
		if err == nil && (s.Backup == nil || s.Backup.Time.Before(began) || s.Backup.Logs.Topics[0].Events != 100*uint64(*savedLogMB)) {
			return fmt.Errorf("the backups are %+v", s.Backup)
		}
		return err
	})
}

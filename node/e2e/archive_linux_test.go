//go:build long

package e2e

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// archiveEnvironment sets the megabytes that TestKafkaProgramsReadAnArchive writes.
const archiveEnvironment = "RIVVEN_E2E_ARCHIVE_MB"

// tieredValueBytes is the size of a value. That has its partition, its offset, random bytes and a checksum.
const tieredValueBytes = 10_000

// tieredKafka is a cluster of rivven-node with a destination. newTieredKafka makes that SeaweedFS behind a proxy.
type tieredKafka struct {
	recordedKafka
	to, proxy string
	store     *minio.Client
	isDown    atomic.Bool
	delay     atomic.Int64
	// requests counts those about the archive.
	requests atomic.Int64
	random   *rand.ChaCha8
}

func tieredKafkaOf(k recordedKafka) *tieredKafka {
	return &tieredKafka{recordedKafka: k, random: rand.NewChaCha8([32]byte{})}
}

func (k *tieredKafka) sendBackupsTo(to, every, keep string) {
	k.to = to
	for _, m := range k.members {
		m.moreYAML += fmt.Sprintf("  backup: {to: %q, every: %s, keep: %s}\n", to, every, keep)
	}
}

// awaitPoints waits for so many further restore points.
func (k *tieredKafka) awaitPoints(count float64) {
	before := k.total("rivven_backup_points_total")
	k.until("the cluster writes restore points", 2*patience, func(context.Context) error {
		if written := k.total("rivven_backup_points_total") - before; written < count {
			return fmt.Errorf("it has written %v", written)
		}
		return nil
	})
}

func newTieredKafka(c *appCluster, every, keep string) *tieredKafka {
	ports, address := freeport.Ports(c.t, len(c.members)), runStore(c.cluster, 1024)
	k := tieredKafkaOf(recordedKafka{c, fmt.Sprint("127.0.0.1:", ports[0])})
	k.store = storeClient(c.cluster, address)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	forward.Transport = &http.Transport{MaxIdleConnsPerHost: 128}
	forward.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path+r.URL.Query().Get("prefix"), "/archive/") && !strings.Contains(r.URL.Path, "/markers/") {
			k.requests.Add(1)
		}
		<-time.After(time.Duration(k.delay.Load()))
		if k.isDown.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	c.t.Cleanup(proxy.Close)
	k.proxy = proxy.Listener.Addr().String()
	for i, m := range c.members {
		m.moreYAML = fmt.Sprintf("  kafka:\n    bind_address: 127.0.0.1:%d\n", ports[i])
	}
	k.sendBackupsTo("s3://backups/tiered?region=us-east-1&endpoint="+proxy.URL, every, keep)
	return k
}

// tieredTopic knows how many records each of its partitions has.
type tieredTopic struct {
	*tieredKafka
	name     string
	counts   []uint64
	producer *kgo.Client
}

func (k *tieredKafka) newTopic(name string, partitions int, more ...string) *tieredTopic {
	k.command(k.members[0], append([]string{"topics", "create", name, "--partitions", fmt.Sprint(partitions)}, more...)...)
	k.wait(k.members[0], len(k.members))
	return k.topicNamed(name, partitions)
}

func (k *tieredKafka) topicNamed(name string, partitions int) *tieredTopic {
	producer := k.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(1000), kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1))
	return &tieredTopic{tieredKafka: k, name: name, counts: make([]uint64, partitions), producer: producer}
}

func (l *tieredTopic) records() (sum int64) {
	for _, n := range l.counts {
		sum += int64(n)
	}
	return sum
}

func (l *tieredTopic) megabytes() float64 { return float64(l.records()) * tieredValueBytes / 1e6 }

// send doesn't wait for the acknowledgements.
func (l *tieredTopic) send(records int) {
	for range records {
		partition, value := l.records()%int64(len(l.counts)), make([]byte, tieredValueBytes)
		_, _ = l.random.Read(value)
		binary.BigEndian.PutUint32(value[4:], uint32(partition))
		binary.BigEndian.PutUint64(value[8:], l.counts[partition])
		binary.BigEndian.PutUint32(value, crc32.ChecksumIEEE(value[4:]))
		l.counts[partition]++
		l.producer.Produce(l.t.Context(), &kgo.Record{Topic: l.name, Partition: int32(partition), Value: value}, func(_ *kgo.Record, err error) {
			if err != nil && !l.t.Failed() {
				l.t.Errorf("a write fails: %v", err)
			}
		})
	}
}

func (l *tieredTopic) flush() {
	ctx, cancel := context.WithTimeout(l.t.Context(), 2*patience)
	defer cancel()
	if err := l.producer.Flush(ctx); err != nil || l.t.Failed() {
		status, _ := l.try(l.members[0], "status")
		sizes, _ := l.try(l.members[0], "archive", "status")
		l.t.Fatalf("the writes don't end: %v\n%s%s", err, status, sizes)
	}
}

func (l *tieredTopic) write(megabytes int) {
	for ; megabytes > 0; megabytes -= 9 {
		l.send(100 * min(megabytes, 9))
		l.flush()
	}
}

// checker returns a function that takes each value that a reader gets, and reports whether that was the last.
func (l *tieredTopic) checker() func(value []byte) (isLast bool, _ error) {
	next, left := make([]uint64, len(l.counts)), l.records()
	return func(value []byte) (bool, error) {
		if len(value) != tieredValueBytes || binary.BigEndian.Uint32(value) != crc32.ChecksumIEEE(value[4:]) {
			return false, errors.New("a value is damaged")
		}
		partition, offset := binary.BigEndian.Uint32(value[4:]), binary.BigEndian.Uint64(value[8:])
		if offset != next[partition] {
			return false, fmt.Errorf("partition %d has the record %d in place of %d", partition, offset, next[partition])
		}
		next[partition]++
		left--
		return left == 0, nil
	}
}

func (l *tieredTopic) readWithGo(ctx context.Context, options ...kgo.Opt) error {
	options = append(options, kgo.ConsumeTopics(l.name), kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()))
	consumer, check := l.client(options...), l.checker()
	defer consumer.Close()
	for {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			if isLast, err := check(r.Value); isLast || err != nil {
				return err
			}
		}
	}
}

// readWith runs a program that prints all values.
func (l *tieredTopic) readWith(ctx context.Context, command ...string) error {
	ctx, cancel := context.WithCancel(ctx)
	cmd, check, log := exec.CommandContext(ctx, command[0], command[1:]...), l.checker(), &output{}
	cmd.Stderr = log
	out, err := cmd.StdoutPipe()
	l.must(err)
	// With the default of 64 KiB, a busy machine's scheduler would set the pace.
	_, _ = unix.FcntlInt(out.(*os.File).Fd(), unix.F_SETPIPE_SZ, 1<<20)
	l.must(cmd.Start())
	defer func() { cancel(); _ = cmd.Wait() }()
	values := bufio.NewReaderSize(out, 1<<20)
	for value := make([]byte, tieredValueBytes); ; {
		if _, err := io.ReadFull(values, value); err != nil {
			return fmt.Errorf("%w: %s", err, log.tail(2000))
		}
		if isLast, err := check(value); isLast || err != nil {
			return err
		}
	}
}

// readWithAll lets the clients read at the same time.
func (l *tieredTopic) readWithAll(java []string) {
	ctx, cancel := context.WithTimeout(l.t.Context(), patience+time.Duration(l.megabytes())*100*time.Millisecond)
	defer cancel()
	began, results := time.Now(), make(chan error, 3)
	for name, read := range map[string]func() error{
		"franz-go": func() error { return l.readWithGo(ctx) },
		"Java":     func() error { return l.readWith(ctx, append(java, l.address, l.name)...) },
		"kcat": func() error {
			return l.readWith(ctx, "kcat", "-b", l.address, "-C", "-t", l.name, "-e", "-q", "-f", "%s", "-X", "auto.offset.reset=error")
		},
	} {
		go func() {
			err := read()
			if err != nil {
				err = fmt.Errorf("%s: %w", name, err)
			}
			results <- err
		}()
	}
	l.must(errors.Join(<-results, <-results, <-results))
	l.t.Logf("three clients have each read %.0f MB in %v", l.megabytes(), time.Since(began).Round(time.Second))
}

// awaitRest waits until the disks have dropped what they may, and returns the sizes.
func (l *tieredTopic) awaitRest(mostLocal int64) (sizes client.ArchivedTopic) {
	l.until("the disks shrink", 2*patience, func(ctx context.Context) error {
		<-time.After(500 * time.Millisecond)
		all, err := l.api.Archives(ctx)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(all.Topics, func(t client.ArchivedTopic) bool { return t.Topic == l.name }); i >= 0 {
			sizes = all.Topics[i]
		}
		if sizes.Partitions < len(l.counts) || sizes.Unanswered > 0 || sizes.UnreleasedBytes > 0 || sizes.LocalBytes > mostLocal {
			return fmt.Errorf("the archives are %+v", all)
		}
		return nil
	})
	return sizes
}

func (k *tieredKafka) objects(folder string) (all []minio.ObjectInfo, bytes int64) {
	for o := range k.store.ListObjects(k.t.Context(), "backups", minio.ListObjectsOptions{Prefix: "tiered/" + folder, Recursive: true}) {
		k.must(o.Err)
		all, bytes = append(all, o), bytes+o.Size
	}
	return all, bytes
}

// empty leaves a node only its certificate.
func (k *tieredKafka) empty(m *member) {
	m.kill()
	entries, err := os.ReadDir(m.dataDir())
	k.must(err)
	for _, e := range entries {
		if e.Name() != "tls" {
			k.must(os.RemoveAll(filepath.Join(m.dataDir(), e.Name())))
		}
	}
}

// TestKafkaProgramsReadAnArchive writes much more than the disks can take, through kills and a minute without the
// bucket. Java, librdkafka and Go read all of it, also after a restore onto empty disks.
func TestKafkaProgramsReadAnArchive(t *testing.T) {
	needKcat(t)
	if _, err := exec.LookPath("weed"); err != nil {
		skipOutsideCI(t, "%v", err)
	}
	java := compileJava(t, "DumpValues")
	inNamespaceWith(t, nodeFolder, func(n *network) {
		const diskMiB, localBytes = 381, 4 * 16 << 20 // 400 MB
		megabytes, err := strconv.Atoi(cmp.Or(os.Getenv(archiveEnvironment), "1000"))
		n.must(err)
		useStore(t)
		n.programs = programs{node: n.programs.app}
		n.mountDataDisks(diskMiB)
		k := newTieredKafka(n.appCluster, "5s", "20s")
		k.startAndWait(k.members...)
		l := k.newTopic(recordedKafkaTopic, 4)
		l.write(20)
		l.follow("topics update")
		began := time.Now()
		for _, m := range k.members {
			l.write(megabytes / 4)
			l.send(900)
			m.kill()
			k.start(m)
			l.flush()
			k.ready(m)
		}
		l.awaitRest(2 * localBytes)
		l.writeWithoutBucket()
		l.write(megabytes - int(l.megabytes()))
		t.Logf("%.0f MB are written in %v", l.megabytes(), time.Since(began).Round(time.Second))
		local := l.awaitRest(localBytes * 9 / 8).LocalBytes
		k.until("the bucket has one copy", 2*patience, func(context.Context) error {
			<-time.After(time.Second)
			_, stored := k.objects("")
			if ratio := float64(stored) / 1e6 / l.megabytes(); ratio > 1.1 {
				return fmt.Errorf("it has %.3f times the data", ratio)
			}
			t.Logf("the bucket has %d MB", stored/1e6)
			return nil
		})
		l.replace(k.members[2], local)
		l.readWithAll(java)

		for _, m := range k.members {
			k.empty(m)
		}
		k.restoreAll(k.to)
		l.readWithAll(java)
		l.follow("archive status")
		l.write(100)
		l.awaitRest(localBytes * 9 / 8)
		k.awaitStatus("are borrowed")
	})
}

// follow runs a block of the manual.
func (l *tieredTopic) follow(text string) {
	block := blockWith(l.t.(*testing.T), tieredStoragePage, text).text
	for line := range strings.Lines(strings.NewReplacer("orders", l.name, "10GB", "16MiB").Replace(block)) {
		out, err := l.try(l.members[0], strings.Fields(line)[1:]...)
		l.t.Logf("%s%.500s", line, out)
		l.must(err)
	}
}

func (k *tieredKafka) awaitStatus(text string) {
	k.until("the status says "+text, patience, func(context.Context) error {
		out, _ := k.try(k.members[0], "status")
		for line := range bytes.Lines(out) {
			if bytes.Contains(line, []byte(text)) {
				k.t.Logf("%s", line)
				return nil
			}
		}
		return errors.New(string(out))
	})
}

// writeWithoutBucket writes 1 MB a second for a minute.
func (l *tieredTopic) writeWithoutBucket() {
	l.isDown.Store(true)
	defer l.isDown.Store(false)
	var slowest time.Duration
	for range 60 {
		began, next := time.Now(), time.After(time.Second)
		l.write(1)
		slowest = max(slowest, time.Since(began))
		<-next
	}
	l.t.Logf("without the bucket, the slowest write of 1 MB takes %v", slowest)
	l.awaitStatus("its disk will be full in about")
}

// replace lets a node begin again with an empty disk. It must copy only what the other disks have.
func (l *tieredTopic) replace(m *member, local int64) {
	l.empty(m)
	l.start(m)
	l.ready(m)
	var received float64
	l.until("the new disk is in sync", patience, func(ctx context.Context) error {
		topic, err := l.api.Topic(ctx, l.name)
		received = m.metricSum(ctx, "rivven_remote_received_bytes_total")
		isShort := func(p client.Partition) bool { return len(p.ISR) < len(l.members) }
		if err == nil && (slices.ContainsFunc(topic.Partitions, isShort) || received < 0.9*float64(local)) {
			return fmt.Errorf("it has received %.0f bytes, and the topic is %+v", received, topic)
		}
		return err
	})
	l.t.Logf("a replaced node receives %.1f MB, for a local part of %.1f MB", received/1e6, float64(local)/1e6)
	if received > 1.2*float64(local) {
		l.t.Error("that is too much")
	}
	l.wait(l.members[0], len(l.members))
}

func TestQuietArchivesCauseNoRequests(t *testing.T) {
	useStore(t)
	c := newAppCluster(t, 1)
	c.programs.app = ""
	k := newTieredKafka(c, "2s", "7d")
	k.startAndWait(k.members...)
	l := k.newTopic("quiet", 1000, "--replication-factor", "1", "--set", "log.local_age=1s", "--set", "log.max_age=30d")
	l.write(10)
	l.awaitRest(0)
	k.until("the requests end", 2*patience, func(context.Context) error {
		before, points := k.requests.Load(), k.total("rivven_backup_points_total")
		<-time.After(15 * time.Second)
		if k.requests.Load() != before {
			return fmt.Errorf("there were %d", k.requests.Load()-before)
		}
		t.Logf("after %d requests there are none during %v restore points", before, k.total("rivven_backup_points_total")-points)
		return nil
	})
	k.must(l.readWithGo(t.Context()))
}

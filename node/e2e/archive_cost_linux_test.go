//go:build long

package e2e

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/twmb/franz-go/pkg/kgo"
)

// oldMegabytes is three times a node's cache.
const oldMegabytes = 400

// BenchmarkArchive delays each request to the bucket by 50 ms. The results are the medians of costRounds rounds.
func BenchmarkArchive(b *testing.B) {
	const megabytes, cpuMetric = oldMegabytes, "process_cpu_seconds_total"
	useStore(b)
	c := newAppCluster(b, 3)
	c.programs.app = ""
	k, results := newTieredKafka(c, "2s", "7d"), costResults{}
	k.delay.Store(int64(50 * time.Millisecond))
	k.startAndWait(k.members...)
	old := k.newTopic("old", 1, "--set", "log.local_bytes=1MiB")
	old.write(megabytes)
	old.awaitRest(4 << 20)
	sections, bytes := k.objects("archive/")
	live := k.newTopic("live", 1)
	for range costRounds {
		results.add("MB a second, bare download", float64(bytes)/1e6/secondsOf(func() { k.download(sections) }))
		spent := k.total(cpuMetric)
		results.add("MB a second, one consumer", megabytes/secondsOf(func() { k.must(old.readWithGo(b.Context())) }))
		results.add("the nodes' CPU seconds for a GB, one consumer", (k.total(cpuMetric)-spent)*1000/megabytes)
		results.add("ms for 99% of live records, alone", live.latency())
		ctx, stop := context.WithCancel(b.Context())
		var reader sync.WaitGroup
		reader.Go(func() {
			for old.readWithGo(ctx) == nil {
			}
		})
		results.add("ms for 99% of live records, beside that consumer", live.latency())
		stop()
		reader.Wait()
	}
	for round := range 2 * costRounds {
		setting := []string{"log.backup=true", "log.local_bytes=64MiB"}[round%2]
		l := k.newTopic(fmt.Sprint("busy", round), 4, "--set", setting)
		spent := k.total(cpuMetric)
		results.add("MB written a second, "+setting, megabytes/secondsOf(func() { l.write(megabytes) }))
		k.awaitPoints(2) // the uploads end
		results.add("the nodes' CPU seconds for a GB written and uploaded, "+setting, (k.total(cpuMetric)-spent)*1000/megabytes)
		k.command(k.members[0], "topics", "delete", l.name, "--accept-loss")
	}
	results.log(b)
}

// BenchmarkTieredKafka gives the consumer of BenchmarkArchive the same records from one Kafka broker with its test storage,
// whose reads wait 50 ms too. That storage doesn't fetch ahead, so the size of a fetch decides the throughput.
func BenchmarkTieredKafka(b *testing.B) {
	libs := os.Getenv("KAFKA_LIBS")
	if libs == "" {
		b.Skip("needs a folder with Kafka's jars in $KAFKA_LIBS")
	}
	c, jars := &appCluster{cluster: newCluster(b, 0)}, filepath.Join(libs, "*")
	_, err := stdoutOf("javac", "-proc:none", "-cp", jars, "-d", c.dir, filepath.Join("testdata", "DelayedStorage.java"))
	c.must(err)
	const delayed = `
remote.log.storage.manager.class.name=DelayedStorage
rsm.config.delay.ms=50
remote.log.manager.task.interval.ms=500
log.initial.task.delay.ms=0
log.retention.check.interval.ms=500
log.segment.delete.delay.ms=0
`
	broker := startTieredBroker(c, []string{"java", "-Xmx1g", "-cp", c.dir + ":" + jars}, delayed)
	c.must(createThroughKafka(b.Context(), broker.client(), "old", 1, "remote.storage.enable=true", "local.retention.bytes=1", "segment.bytes=33554432"))
	old, results := tieredKafkaOf(broker).topicNamed("old", 1), costResults{}
	old.write(oldMegabytes)
	c.until("the disk has only the active segment", patience, func(context.Context) error {
		if segments, err := filepath.Glob(filepath.Join(c.dir, "kafka", "old-0", "*.log")); err != nil || len(segments) != 1 {
			return fmt.Errorf("it has %q: %w", segments, err)
		}
		return nil
	})
	for _, mib := range []int32{16, 1} { // the fast ones warm the JVM up
		for range costRounds {
			seconds := secondsOf(func() { c.must(old.readWithGo(b.Context(), kgo.FetchMaxPartitionBytes(mib<<20))) })
			results.add(fmt.Sprintf("MB a second, one consumer with fetches of %d MiB", mib), oldMegabytes/seconds)
		}
	}
	results.log(b)
}

func secondsOf(f func()) float64 {
	began := time.Now()
	f()
	return time.Since(began).Seconds()
}

// download gets some objects in ranges of 1 MiB, 32 at a time, as a node does for one consumer.
func (k *tieredKafka) download(objects []minio.ObjectInfo) {
	const rangeBytes, atOnce = 1 << 20, 32
	store, turns := minio.Core{Client: storeClient(k.cluster, k.proxy)}, make(chan struct{}, atOnce)
	var all sync.WaitGroup
	for _, o := range objects {
		for at := int64(0); at < o.Size; at += rangeBytes {
			turns <- struct{}{}
			all.Go(func() {
				defer func() { <-turns }()
				var options minio.GetObjectOptions
				_ = options.SetRange(at, min(at+rangeBytes, o.Size)-1) // it is valid
				body, _, _, err := store.GetObject(k.t.Context(), "backups", o.Key, options)
				if err == nil {
					_, err = io.Copy(io.Discard, body)
					_ = body.Close()
				}
				if err != nil {
					k.t.Error(err)
				}
			})
		}
	}
	all.Wait()
}

// latency returns the milliseconds in which 99% of 500 records get from a producer to a consumer, one after the other.
func (l *tieredTopic) latency() float64 {
	start := map[string]map[int32]kgo.Offset{l.name: {0: kgo.NewOffset().At(l.records())}}
	consumer := l.client(kgo.ConsumePartitions(start))
	defer consumer.Close()
	var times []float64
	for range 501 {
		<-time.After(5 * time.Millisecond)
		times = append(times, 1000*secondsOf(func() {
			l.send(1)
			l.flush()
			l.must(consumer.PollFetches(l.t.Context()).Err())
		}))
	}
	return slices.Sorted(slices.Values(times[1:]))[494]
}

//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/twmb/franz-go/pkg/kgo"
)

// BenchmarkArchive delays each request to the bucket by 50 ms. The results are the medians of costRounds rounds.
func BenchmarkArchive(b *testing.B) {
	const megabytes = 400 // three times a node's cache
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
		results.add("MB a second, one consumer", megabytes/secondsOf(func() { k.must(old.readWithGo(b.Context())) }))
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
		results.add("MB written a second, "+setting, megabytes/secondsOf(func() { l.write(megabytes) }))
		k.command(k.members[0], "topics", "delete", l.name, "--accept-loss")
		points := k.total("rivven_backup_points_total")
		k.until("the uploads end", 2*patience, func(context.Context) error {
			if k.total("rivven_backup_points_total") < points+2 {
				return errors.New("there is no new point")
			}
			return nil
		})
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

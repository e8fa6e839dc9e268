// Driver reads a drawn.Mix, runs it in the simulator, and prints a drawn.Result. Both are JSON.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/drawn"
)

const mainTopic, quietTopic = "orders", "quiet"

func main() {
	r := &run{}
	if err := json.NewDecoder(os.Stdin).Decode(&r.mix); err != nil {
		log.Fatalf("read the mix: %v", err)
	}
	runtime.GOMAXPROCS(1) // tasks take turns, which costs least on one thread
	if err := testkit.Find(r.scenario(), r.worldSeed()); err != nil {
		r.result.Failure = err.Error()
	}
	if err := json.NewEncoder(os.Stdout).Encode(r.result); err != nil {
		log.Fatal(err)
	}
}

// run is one take of a mix.
type run struct {
	*testkit.World
	mix     drawn.Mix
	disks   [drawn.Nodes]disk
	clients [drawn.Nodes]*client
	// began is when the mix's times begin.
	began time.Duration
	ledger
	result drawn.Result
}

// random returns a generator for one purpose, so that the callers do the same on each version, whatever the product draws.
func (r *run) random(purpose string) *rand.Rand {
	return drawn.Random(r.mix.Seed, fmt.Sprint(purpose, " of take ", r.mix.Take))
}

// worldSeed differs between takes, because chance decides which nodes first lead the Raft groups, and that can matter
// more than the version does. The releases can only run seeds from 1, so the earlier ones stay empty.
func (r *run) worldSeed() int { return r.mix.Take + 1 }

func (r *run) scenario() testkit.Scenario {
	files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return &r.disks[h.Node-1] })
	kinds := []ringactor.Kind{topiclog.Topics("*", files)}
	if r.mix.Consumer != nil {
		kinds = append(kinds, r.consumer(*r.mix.Consumer))
	}
	profile := "default"
	if r.mix.Links.RoundTrip > 100*time.Millisecond {
		profile = "wan"
	}
	return testkit.Scenario{
		Nodes: drawn.Nodes, For: time.Millisecond, Kinds: kinds, Net: netModel(r.mix.Links), Setup: r.play,
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.Profile = profile },
	}
}

func (r *run) play(w *testkit.World) {
	if w.Seed() != uint64(r.worldSeed()) {
		return
	}
	r.World = w
	for i := range r.disks {
		r.disks[i] = disk{Disk: r.mix.Disks[i], now: w.Now, files: map[string]*file{}}
	}
	w.Net().Degrade(drawn.Nodes, r.mix.Links.Detour/2, 0)
	w.AwaitLeader(time.Minute)
	w.RunFor(3 * time.Second)
	unready := errors.New("they aren't ready")
	w.Go("operator", func(ctx context.Context) {
		err := r.create(ctx, mainTopic, r.mix.Topic)
		if err == nil && r.mix.Quiet != nil {
			err = r.create(ctx, quietTopic, drawn.Topic{Partitions: 1, Replicas: drawn.Nodes})
		}
		unready = err
	})
	w.Await("the topics are ready", 5*time.Minute, func(testkit.View) error { return unready })
	w.RunFor(2*time.Second + scaled(time.Second, r.random("start").Float64()))
	if w.Failure() != nil {
		return
	}
	r.began = w.Now()
	r.startCallers()
	r.startTroubles()
	r.watchFollowers()
	w.RunFor(r.mix.Lasts)
	r.result.Figures = r.figures()
}

// at calls f at a time of the mix.
func (r *run) at(t time.Duration, f func()) { r.At(r.began+t, f) }

// create lays a topic out by hand, so that it is the same on each version.
func (r *run) create(ctx context.Context, name string, t drawn.Topic) error {
	topics, settings := r.Node(1).Running().Topics(), topic.Settings(t.Settings)
	if err := topics.Create(ctx, name, topic.Config{Partitions: t.Partitions, ReplicationFactor: t.Replicas, Settings: &settings}); err != nil {
		return err
	}
	replicas := []uint64{1, 2, 3}[:t.Replicas]
	for range 200 {
		if err := testkit.Sleep(ctx, 250*time.Millisecond); err != nil {
			return err
		}
		ready := 0
		for p := range uint32(t.Partitions) {
			leader := replicas[0]
			if t.IsSpread {
				leader = replicas[int(p)%len(replicas)]
			}
			// A request that fails is made again in the next round.
			switch record := r.View().Table().Partition(name, p); {
			case record == nil || !isInSync(record):
			case !slices.Equal(slices.Sorted(slices.Values(record.Replicas)), replicas):
				_ = topics.Reassign(ctx, name, p, replicas)
			case record.Leader != leader:
				_ = topics.Elect(ctx, name, p, topic.Election{Node: leader})
			default:
				ready++
			}
		}
		if ready == t.Partitions {
			return nil
		}
	}
	return fmt.Errorf("the partitions of %s aren't laid out as asked: %v", name, slices.Collect(r.View().Table().PartitionsOf(name)))
}

func isInSync(p *metadata.Partition) bool {
	return p.Leader != 0 && len(p.Isr) == len(p.Replicas) && len(p.Unconfirmed) == 0
}

// watchFollowers counts how often each partition has all its healthy replicas in sync.
func (r *run) watchFollowers() {
	var healthy []uint64
	for i, d := range r.mix.Disks[:r.mix.Topic.Replicas] {
		restarts := slices.ContainsFunc(r.mix.Hiccups, func(h drawn.Hiccup) bool { return h.Trouble == drawn.Restart && h.Node == i+1 })
		if !d.IsTooSlow && !restarts {
			healthy = append(healthy, r.Node(i+1).NodeID())
		}
	}
	followers := r.tally(drawn.OfFollowers)
	for t := time.Duration(0); t < r.mix.Lasts; t += r.mix.Lasts / 50 {
		r.at(t, func() {
			for p := range r.View().Table().PartitionsOf(mainTopic) {
				followers.Offered++
				if !slices.ContainsFunc(healthy, func(n uint64) bool { return !slices.Contains(p.Isr, n) }) {
					followers.serve(0)
				}
			}
		})
	}
}

//go:build long

package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/kafka"
)

// In these tests, a share group has the name of its topic.

// jobLog has lines such as "tea#2", for the second delivery of that value.
type jobLog struct {
	mu    sync.Mutex
	lines []string
}

func (l *jobLog) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, line)
}

func (l *jobLog) sorted() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(slices.Values(l.lines))
}

// work runs a member of franz-go until the test ends. judge gives the outcome for all records of one poll.
func (c *cluster) work(name string, log *jobLog, judge func([]*kgo.Record) kgo.AckStatus, opts ...kgo.Opt) {
	worker := c.client(append(opts, kgo.ShareGroup(name), kgo.ConsumeTopics(name))...)
	ctx, stop := context.WithCancel(c.ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			records := worker.PollFetches(ctx).Records()
			for _, r := range records {
				log.add(fmt.Sprintf("%s#%d", r.Value, r.DeliveryCount()))
			}
			if len(records) > 0 {
				worker.MarkAcks(judge(records), records...)
			}
		}
	})
	c.t.Cleanup(func() {
		stop()
		running.Wait()
	})
}

func acceptAll([]*kgo.Record) kgo.AckStatus { return kgo.AckAccept }

// awaitQueue waits until operators see so many unfinished and dead records.
func (c *cluster) awaitQueue(admin *client.Client, name string, unfinished, dead uint64) {
	c.t.Helper()
	c.until(fmt.Sprintf("%s has %d unfinished and %d dead records", name, unfinished, dead), func() bool {
		g, err := admin.KafkaGroup(c.ctx, name)
		return err == nil && len(g.Partitions) > 0 && g.Unknown == 0 && g.Lag == unfinished && g.Queue.Dead == dead
	})
}

func (c *cluster) addJobs(name string, values ...string) {
	c.t.Helper()
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: name, Value: []byte(value)})
	}
	producer := c.client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	defer producer.Close()
	must(c.t, producer.ProduceSync(c.ctx, records...).FirstErr())
}

func jobNames(prefix string, count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

// One cluster serves all these cases, because starting it takes longer than they do.
func TestShareGroups(t *testing.T) {
	shared := startCluster(t, nil)
	for name, test := range map[string]func(*cluster){
		"MoreMembersThanPartitions": moreMembersThanPartitions, "PoisonDiesAlone": poisonDiesAlone,
		"WaitingFetchIsWoken": waitingShareFetchIsWoken, "PartitionsTakeTurns": partitionsTakeTurns,
		"GroupComesAgain": shareGroupComesAgain,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := *shared
			c.t = t
			test(&c)
		})
	}
}

// Each member holds a job until all four have one, which no consumer group could do with one partition.
func moreMembersThanPartitions(c *cluster) {
	const members = 4
	c.create("crowded", 1)
	var log jobLog
	var holding sync.WaitGroup
	holding.Add(members)
	for range members {
		hold := sync.OnceFunc(func() {
			holding.Done()
			holding.Wait()
		})
		c.work("crowded", &log, func([]*kgo.Record) kgo.AckStatus {
			hold()
			return kgo.AckAccept
		}, kgo.ShareMaxRecords(1))
	}
	c.addJobs("crowded", jobNames("", 20)...)
	c.awaitQueue(c.adminAt(0, ""), "crowded", 0, 0)
	if got := log.sorted(); len(got) != 20 {
		c.t.Errorf("the deliveries are %q", got)
	}
}

func poisonDiesAlone(c *cluster) {
	c.create("poisoned", 1)
	w, admin := c.dial(0), c.adminAt(1, "")
	c.until("the group has its setting", func() bool { return codeFor(groupAlteration("poisoned", "share.release.backoff.ms=1"))(w) == 0 })
	c.addJobs("poisoned", slices.Insert(jobNames("", 20), 7, "poison")...)
	var log jobLog
	c.work("poisoned", &log, func(records []*kgo.Record) kgo.AckStatus {
		isPoison := func(r *kgo.Record) bool { return string(r.Value) == "poison" }
		if slices.ContainsFunc(records, isPoison) {
			return kgo.AckRelease
		}
		return kgo.AckAccept
	})
	c.awaitQueue(admin, "poisoned", 0, 1)
	dead, err := admin.ShareGroupDead(c.ctx, "poisoned", "")
	if err != nil || len(dead.Records) != 1 || dead.Records[0].Offset != 7 || dead.Records[0].Attempts != 5 {
		c.t.Fatalf("the dead records are %+v: %v", dead, err)
	}
	_, err = admin.DecideShareGroupDead(c.ctx, "poisoned", client.DecideDead{Retry: true})
	must(c.t, err)
	c.until("it has had five more attempts", func() bool { return strings.Count(fmt.Sprint(log.sorted()), "poison#5") == 2 })

	c.create("antidotes", 1)
	w.expect("a topic for dead letters", groupAlteration("poisoned", "errors.deadletterqueue.topic.name=antidotes"), nil)
	if letter := c.poll(c.client(kgo.ConsumeTopics("antidotes")), 1)[0]; string(letter.Value) != "poison" {
		c.t.Errorf("the dead letter is %+v", letter)
	}
	c.awaitQueue(admin, "poisoned", 0, 0)
}

// sharerAt returns a session at a node, in a group that exists.
func (c *cluster) sharerAt(i int, name, member string, partitions int32) (*shareSession, func(kmsg.Request) kmsg.Response) {
	w, s := c.dial(i), &shareSession{group: name, member: member, topicID: c.idOf(name), partitions: partitions}
	c.until("the group exists", func() bool { return codeFor(groupAlteration(name, "share.release.backoff.ms=0"))(w) == 0 })
	return s, func(request kmsg.Request) kmsg.Response {
		if r, isFetch := request.(*kmsg.ShareFetchRequest); isFetch {
			r.MaxWaitMillis = 30_000
		}
		answer := w.ask(request)
		s.advance(answer)
		return answer
	}
}

func waitingShareFetchIsWoken(c *cluster) {
	c.create("waking", 1)
	ann, askAnn := c.sharerAt(0, "waking", "ann", 1)
	bob, askBob := c.sharerAt(1, "waking", "bob", 1)
	fetched := make(chan []sharedRecord)
	go func() { fetched <- sharedRecordsOf(askAnn(ann.fetch(5))) }()
	c.addJobs("waking", "tea")
	first := <-fetched
	go func() { fetched <- sharedRecordsOf(askBob(bob.fetch(5))) }()
	askAnn(ann.acknowledge(acks(0, 0, ackRelease)))
	if second := <-fetched; len(first) != 1 || len(second) != 1 || second[0].DeliveryCount != 2 {
		c.t.Errorf("ann has got %+v, and bob at another node %+v", first, second)
	}
}

func partitionsTakeTurns(c *cluster) {
	c.create("turns", 3)
	for p := range int32(3) {
		wantCode(c.t, "produce", c.dial(0).produce("turns", p, kafka.Batch(nil, slices.Repeat([]string{fmt.Sprint(p)}, 1000)...)).ErrorCode, nil)
	}
	s, ask := c.sharerAt(0, "turns", "ann", 3)
	counts := map[string]int{}
	for len(counts) < 3 {
		for _, r := range sharedRecordsOf(ask(s.fetch(1))) {
			counts[string(r.Value)]++
		}
	}
	if max(counts["0"], counts["1"], counts["2"]) == 1000 {
		c.t.Errorf("a partition had to wait for the end of another: %v", counts)
	}
}

func shareGroupComesAgain(c *cluster) {
	c.create("again", 1)
	c.addJobs("again", "tea")
	admin := c.adminAt(2, "")
	for range 2 {
		worker := c.client(kgo.ShareGroup("again"), kgo.ConsumeTopics("again"))
		worker.MarkAcks(kgo.AckReject, c.poll(worker, 1)...)
		must(c.t, worker.FlushAcks(c.ctx))
		c.awaitQueue(admin, "again", 0, 1)
		wantCode(c.t, "with a member", c.dial(0).deleteGroup("again"), kerr.NonEmptyGroup)
		worker.Close()
		must(c.t, admin.DeleteKafkaGroup(c.ctx, "again"))
		if _, err := admin.ShareGroupDead(c.ctx, "again", ""); !errors.Is(err, client.CodeNotFound) {
			c.t.Errorf("the dead records of a deleted group have the error %v", err)
		}
	}
}

func TestShareGroupsSurviveTheLossOfEachNode(t *testing.T) {
	c := startCluster(t, nil)
	c.create("jobs", 6)
	w := c.dial(0)
	c.until("the group has its setting", func() bool { return codeFor(groupAlteration("jobs", "share.record.lock.duration.ms=3000"))(w) == 0 })
	var log jobLog
	for range 4 {
		c.work("jobs", &log, acceptAll, kgo.ShareMaxRecords(5))
	}
	var want []string
	for i := range c.nodes {
		jobs := jobNames(fmt.Sprint(i, "-"), 600)
		want = append(want, jobs...)
		c.addJobs("jobs", jobs...)
		c.kill(i)
		c.awaitQueue(c.adminAt((i+1)%3, ""), "jobs", 0, 0)
		c.start(i)
		must(t, c.nodes[i].WaitReady(c.ctx))
	}
	got := log.sorted()
	t.Logf("%d jobs had %d deliveries", len(want), len(got))
	for _, job := range want {
		if i, _ := slices.BinarySearch(got, job+"#"); i == len(got) || !strings.HasPrefix(got[i], job+"#") {
			t.Errorf("%s was never delivered", job)
		}
	}
}

func TestJavaAndLibrdkafkaShareAQueue(t *testing.T) {
	await.Long(t)
	for name, program := range map[string]func(testing.TB) []string{
		"java": func(t testing.TB) []string {
			return []string{"java", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(kafkaLibs(t), "*"), "testdata/ShareWorker.java"}
		},
		"librdkafka": func(t testing.TB) []string { return []string{kafkaPython(t), "testdata/share_worker.py"} },
	} {
		t.Run(name, func(t *testing.T) {
			command := program(t)
			c := startCluster(t, nil)
			c.create(name, 3)
			c.addJobs(name, "bad", "flaky", "slow", "tea")
			var log jobLog
			c.runProgram(log.add, append(command, name, "bootstrap.servers="+c.address(0)+","+c.address(1)+","+c.address(2))...)
			want := []string{"bad#1", "flaky#1", "flaky#2", "slow#1", "tea#1"}
			c.until("it has got five records", func() bool {
				return len(log.sorted()) >= len(want) || strings.Contains(fmt.Sprint(log.sorted()), "ended")
			})
			if got := slices.Compact(log.sorted()); len(got) > len(want) || strings.Contains(fmt.Sprint(got), "ended") {
				t.Fatalf("it has printed %q", got)
			}
			c.awaitQueue(c.adminAt(0, ""), name, 0, 1)
			if got := slices.Compact(log.sorted()); !slices.Equal(got, want) { // Java's client shows a renewed record again
				t.Errorf("it has printed %q, want %q", got, want)
			}
			c.kill(0)
			c.addJobs(name, jobNames("", 30)...)
			c.awaitQueue(c.adminAt(1, ""), name, 0, 1)
		})
	}
}

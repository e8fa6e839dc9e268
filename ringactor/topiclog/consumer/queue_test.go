//go:build long

package consumer_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// workshop is three simulated nodes with the queue "work" for the topic "jobs".
type workshop struct {
	*testkit.World
	t   *testing.T
	ctx context.Context
	// via is the node through which the test makes its requests.
	via *testkit.Node
	// work is the queue's function. starts and accepts count its calls by the data of their jobs.
	work            func(ctx context.Context, job consumer.Job) error
	starts, accepts map[string]int
	// running counts the jobs of each process.
	running map[ringactor.Node]int
	appends uint32
}

func runWorkshop(t *testing.T, partitions int, options []consumer.Option, script func(*workshop)) {
	var s *workshop
	files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return s.Node(int(h.Node)).AppDisk() })
	queue := consumer.Queue("work", "jobs", func(ctx context.Context, n ringactor.Node, job consumer.Job) error {
		s.starts[string(job.Data)]++
		s.running[n]++
		defer func() { s.running[n]-- }()
		err := s.work(ctx, job)
		if err == nil {
			s.accepts[string(job.Data)]++
		}
		return err
	}, options...)
	testkit.Run(t, testkit.Scenario{
		For: time.Millisecond, Kinds: []ringactor.Kind{topiclog.Topics("*", files), queue}, AllowPanics: true,
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" },
		Setup: func(w *testkit.World) {
			s = &workshop{
				World: w, t: t, ctx: t.Context(), via: w.Node(1), work: taking(0),
				starts: map[string]int{}, accepts: map[string]int{}, running: map[ringactor.Node]int{},
			}
			w.AwaitLeader(time.Minute)
			w.RunFor(5 * time.Second)
			if partitions > 0 {
				s.create("jobs", partitions)
			}
			w.RunFor(5 * time.Second)
			script(s)
		},
	})
}

func taking(d time.Duration) func(context.Context, consumer.Job) error {
	return func(ctx context.Context, _ consumer.Job) error { return testkit.Sleep(ctx, d) }
}

func (s *workshop) check(ok bool, format string, args ...any) {
	s.t.Helper()
	if !ok {
		s.t.Fatalf("at %v: %s", s.Now(), fmt.Sprintf(format, args...))
	}
}

func (s *workshop) must(err error) {
	s.t.Helper()
	s.check(err == nil, "%v", err)
}

func (s *workshop) create(name string, partitions int) {
	config := topic.Config{Partitions: partitions, Settings: &topic.Settings{"log.records": "true"}}
	s.must(s.via.Running().Topics().Create(s.ctx, name, config))
}

func (s *workshop) logs() *topiclog.Client { return topiclog.NewClient(s.via.Running()) }

// add appends jobs to the next partition in turn.
func (s *workshop) add(jobs ...string) {
	s.t.Helper()
	var events [][]byte
	for _, job := range jobs {
		events = append(events, []byte(job))
	}
	_, err := s.logs().Append(s.ctx, "jobs", s.appends%s.View().Table().Topic("jobs").Partitions, events...)
	s.appends++
	s.must(err)
}

func numbered(prefix string, count int) (jobs []string) {
	for i := range count {
		jobs = append(jobs, fmt.Sprint(prefix, i))
	}
	return jobs
}

func (s *workshop) awaitAccepted(count int, limit time.Duration) {
	s.t.Helper()
	s.RunUntil(func() bool { return len(s.accepts) >= count }, limit)
	s.check(len(s.accepts) == count, "%d jobs are accepted after %v, want %d", len(s.accepts), limit, count)
}

func (s *workshop) describe() *inspection.Consumer {
	s.t.Helper()
	d, err := consumer.Describe(s.ctx, s.via.Running(), "work")
	s.must(err)
	return d
}

func (s *workshop) expect(unfinished, locked, dead, lost uint64) {
	s.t.Helper()
	s.RunFor(time.Second)
	d := s.describe()
	got := []uint64{d.Lag, d.Queue.Locked, d.Queue.Dead, d.Queue.Lost}
	want := []uint64{unfinished, locked, dead, lost}
	s.check(slices.Equal(got, want), "the unfinished, locked, dead and lost records are %v, want %v", got, want)
}

// hasFinding reports whether the status of some node has a finding with a text.
func (s *workshop) hasFinding(text string) bool {
	s.t.Helper()
	return slices.ContainsFunc(s.Nodes(), func(n *testkit.Node) bool {
		answer, err := n.Ask(actors.NameNode, &node.GetDiagnosis{}, time.Minute)
		s.must(err)
		return slices.ContainsFunc(answer.(*client.Diagnosis).Findings, func(f client.Finding) bool { return strings.Contains(f.Message, text) })
	})
}

func (s *workshop) decide(d consumer.Decision, want uint64) {
	s.t.Helper()
	count, err := consumer.Decide(s.ctx, s.via.Running(), "work", d)
	s.check(err == nil && count == want, "%+v has concerned %d records, want %d; error %v", d, count, want, err)
}

func (s *workshop) repeats() (count int) {
	for _, starts := range s.starts {
		count += starts - 1
	}
	return count
}

func TestQueueKeepsMoreWorkersBusyThanItHasPartitions(t *testing.T) {
	runWorkshop(t, 3, []consumer.Option{consumer.Workers(4)}, func(s *workshop) {
		s.work = taking(200 * time.Millisecond)
		for _, prefix := range []string{"a", "b", "c"} {
			s.add(numbered(prefix, 80)...)
		}
		s.awaitAccepted(240, 4600*time.Millisecond) // three workers would take 16 s
		s.check(s.repeats() == 0, "%d jobs have run twice", s.repeats())
		s.expect(0, 0, 0, 0)
	})
}

func TestLongJobKeepsItsLockAndHoldsUpNoOther(t *testing.T) {
	runWorkshop(t, 1, nil, func(s *workshop) {
		s.work = func(ctx context.Context, job consumer.Job) error {
			if job.Offset == 0 {
				return testkit.Sleep(ctx, time.Minute)
			}
			return nil
		}
		s.add(numbered("", 2*delivery.DefaultMaxOpen)...)
		s.awaitAccepted(2*delivery.DefaultMaxOpen-1, 10*time.Second)
		s.RunFor(30 * time.Second)
		s.expect(1, 1, 0, 0)
		s.check(!s.describe().Queue.Oldest.IsZero(), "the oldest record has no time")
		s.RunFor(30 * time.Second)
		s.expect(0, 0, 0, 0)
		s.check(s.repeats() == 0, "%d jobs have run twice", s.repeats())
	})
}

func TestOutageOfAMinuteKillsNoJob(t *testing.T) {
	runWorkshop(t, 2, nil, func(s *workshop) {
		healthyAt := s.Now() + time.Minute
		s.work = func(context.Context, consumer.Job) error {
			if s.Now() < healthyAt {
				return errors.New("the database is down")
			}
			return nil
		}
		s.add(numbered("a", 100)...)
		s.add(numbered("b", 100)...)
		s.awaitAccepted(200, 70*time.Second)
		s.expect(0, 0, 0, 0)
	})
}

func failAsNamed(_ context.Context, job consumer.Job) error {
	switch string(job.Data) {
	case "fails":
		return errors.New("no such customer")
	case "panics":
		panic("out of range")
	case "rejected":
		return fmt.Errorf("parse: %w", consumer.Reject(errors.New("no JSON")))
	}
	return nil
}

func TestOperatorReadsRetriesAndDropsDeadJobs(t *testing.T) {
	runWorkshop(t, 1, []consumer.Option{consumer.Attempts(3)}, func(s *workshop) {
		s.work = failAsNamed
		s.add("tea", "fails", "panics", "rejected", "milk")
		s.RunFor(5 * time.Second)
		s.expect(0, 0, 3, 0)
		dead, err := consumer.Dead(s.ctx, s.via.Running(), "work", "")
		s.must(err)
		var got []string
		for _, d := range dead.Records {
			got = append(got, fmt.Sprintf("%d %d %s: %s", d.Offset, d.Attempts, d.Reason, d.Error))
		}
		want := []string{
			"1 3 attempts: no such customer", "2 3 attempts: the function has panicked: out of range", "3 1 rejected: parse: no JSON",
		}
		s.check(slices.Equal(got, want), "the dead records are %q, want %q", got, want)

		s.work = taking(0)
		s.decide(consumer.Decision{Retry: true, Offsets: []uint64{1}}, 1)
		s.awaitAccepted(3, 3*time.Second)
		for _, bad := range []consumer.Decision{{}, {Retry: true, Drop: true}, {Drop: true, Offsets: []uint64{0}}, {Drop: true, Partition: new(uint32(1))}} {
			_, err := consumer.Decide(s.ctx, s.via.Running(), "work", bad)
			s.check(errors.Is(err, ringactor.ErrInvalid) || errors.Is(err, ringactor.ErrNotFound), "%+v has the error %v", bad, err)
		}
		s.decide(consumer.Decision{Drop: true}, 2)
		s.expect(0, 0, 0, 0)
	})
}

func TestDeadJobsStayListedUntilTheirTopicHasThem(t *testing.T) {
	runWorkshop(t, 1, []consumer.Option{consumer.DeadLetters("letters")}, func(s *workshop) {
		s.work = failAsNamed
		s.add("tea", "rejected")
		s.expect(0, 0, 1, 0)
		failure := s.describe().Queue.CopyFailure
		s.check(strings.Contains(failure, "doesn't exist"), "the copy has failed with %q", failure)
		s.create("letters", 1)
		s.RunFor(12 * time.Second)
		s.expect(0, 0, 0, 0)
		page, err := s.logs().Fetch(s.ctx, "letters", 0, topiclog.Cursor{}, 1<<10, 0)
		s.check(err == nil && len(page.Events) == 1, "the topic has %v; error %v", page.Events, err)
		got := string(page.Events[0].Data)
		for _, h := range page.Events[0].Headers {
			got += fmt.Sprintf(", %s=%s", strings.TrimPrefix(h.Key, "__dlq.errors."), h.Value)
		}
		const want = "rejected, topic=jobs, partition=0, offset=1, group=work, delivery.count=1, message=parse: no JSON"
		s.check(got == want, "the dead letter is %q, want %q", got, want)
	})
}

func TestQueueStopsAtItsLimitOfDeadJobs(t *testing.T) {
	runWorkshop(t, 1, []consumer.Option{consumer.Workers(500)}, func(s *workshop) {
		s.work = failAsNamed
		for range 3 {
			s.add(slices.Repeat([]string{"rejected"}, delivery.MaxDead/2)...)
		}
		s.add("tea")
		s.RunFor(10 * time.Second)
		d := s.describe()
		s.check(d.Failing == 1 && d.Lag > 0 && d.Queue.Dead <= delivery.MaxDead+delivery.DefaultMaxOpen, "the queue is %+v with %+v", d, d.Queue)
		s.check(d.Partitions[0].State == inspection.ConsumerStopped, "the partition is %+v", d.Partitions[0])
		var listed uint64
		for page := new(inspection.DeadRecords); listed == 0 || page.Next != ""; listed += uint64(len(page.Records)) {
			var err error
			page, err = consumer.Dead(s.ctx, s.via.Running(), "work", page.Next)
			s.check(err == nil && page.Records[0].Offset == listed, "after %d records comes %+v; error %v", listed, page, err)
		}
		s.decide(consumer.Decision{Drop: true}, listed)
		s.awaitAccepted(1, 10*time.Second)
	})
}

func TestGracefulShutdownFinishesOrReturnsJobs(t *testing.T) {
	options := []consumer.Option{consumer.Workers(2), consumer.Attempts(1), consumer.Lock(time.Minute), consumer.Handover(time.Second)}
	runWorkshop(t, 1, options, func(s *workshop) {
		s.work = taking(5 * time.Second)
		s.add(numbered("long", 6)...)
		s.RunFor(time.Second)
		s.Node(3).Leave(time.Minute)
		s.awaitAccepted(6, 12*time.Second) // long before a lock ends, and within the only attempt
		s.check(s.repeats() == 2, "%d jobs have run twice, want 2", s.repeats())

		s.Node(3).Restart()
		s.RunFor(20 * time.Second)
		s.work = taking(500 * time.Millisecond)
		s.add(numbered("short", 60)...)
		s.RunFor(1250 * time.Millisecond)
		s.Node(2).Leave(time.Minute)
		s.awaitAccepted(66, 15*time.Second)
		s.check(s.repeats() == 2, "%d short jobs have run twice", s.repeats()-2)
		s.Node(2).Restart()
	})
}

func TestCrashRepeatsOnlyTheJobsOfItsNode(t *testing.T) {
	runWorkshop(t, 3, []consumer.Option{consumer.Workers(4)}, func(s *workshop) {
		s.work = taking(200 * time.Millisecond)
		for _, prefix := range []string{"a", "b", "c"} {
			s.add(numbered(prefix, 50)...)
		}
		s.RunFor(1100 * time.Millisecond)
		s.Node(2).Crash(testkit.LoseUnsynced)
		s.awaitAccepted(150, 15*time.Second)
		s.check(s.repeats() == 4, "%d jobs have run twice, want 4", s.repeats())
		s.Node(2).Restart()
	})
}

func TestTrimmedJobsCountAsLost(t *testing.T) {
	runWorkshop(t, 1, []consumer.Option{consumer.Workers(1)}, func(s *workshop) {
		s.work = failAsNamed
		s.add("rejected", "fails")
		s.expect(1, 0, 1, 0)
		s.work = taking(5 * time.Second)
		s.add(numbered("", 10)...)
		s.RunFor(time.Second)
		_, err := s.logs().Trim(s.ctx, "jobs", 0, topiclog.Cursor{Offset: 10})
		s.must(err)
		s.RunFor(20 * time.Second)
		s.expect(0, 0, 0, 7) // three were running, and two are left
		s.awaitAccepted(5, 0)
		s.decide(consumer.Decision{Drop: true}, 0)
		s.expect(0, 0, 0, 0)
	})
}

func TestLossIsReportedWhileNoWorkerIsFree(t *testing.T) {
	runWorkshop(t, 1, []consumer.Option{consumer.Workers(1), consumer.Backoff(time.Minute)}, func(s *workshop) {
		s.work = failAsNamed
		s.add("fails")
		s.expect(1, 0, 0, 0)
		s.work = taking(40 * time.Second)
		s.add(numbered("", 10)...)
		s.expect(11, 3, 0, 0)
		_, err := s.logs().Trim(s.ctx, "jobs", 0, topiclog.Cursor{Offset: 10})
		s.must(err)
		s.RunFor(15 * time.Second)
		s.check(s.hasFinding("before a worker accepted them: 7"), "the status has no finding about the loss")
		s.expect(4, 3, 0, 7) // the running jobs can still be accepted
		s.work = taking(0)
		s.awaitAccepted(4, time.Minute)
		s.expect(0, 0, 0, 7)
	})
}

func TestQueueReportsItsMissingTopic(t *testing.T) {
	runWorkshop(t, 0, nil, func(s *workshop) {
		const text = "queue work waits for the topic jobs, which doesn't exist"
		s.RunFor(30 * time.Second)
		s.check(s.hasFinding(text), "the status has no finding about the topic")
		s.create("jobs", 1)
		s.add("tea")
		s.awaitAccepted(1, 5*time.Second)
		s.RunFor(5 * time.Second)
		s.check(!s.hasFinding(text), "the finding has stayed")
	})
}

func TestAcceptedLossStopsAQueueUntilItIsReset(t *testing.T) {
	runWorkshop(t, 1, nil, func(s *workshop) {
		s.add("tea")
		behind := s.Node(int(s.View().Table().Partition("jobs", 0).Leader)%3 + 1)
		others := s.NodesWithout(behind)
		s.via = others[0]
		s.RunFor(time.Second)
		behind.Crash(testkit.KeepPageCache)
		s.add("milk")
		s.awaitAccepted(2, 10*time.Second)
		s.RunFor(5 * time.Second)
		for _, n := range others {
			n.WipeAppDisk()
		}
		for _, n := range s.Nodes() {
			n.Restart()
		}
		s.RunFor(15 * time.Second)
		s.must(s.via.Running().Topics().Elect(s.ctx, "jobs", 0, topic.Election{AcceptLoss: true}))
		s.add("honey", "jam") // honey has the offset that the queue has finished
		s.RunFor(5 * time.Second)
		d := s.describe()
		s.check(len(s.accepts) == 2 && strings.Contains(d.Queue.Stopped, "reset to offset 1"), "it has accepted %v, and is %+v", s.accepts, d.Queue)
		_, err := consumer.Reset(s.ctx, s.via.Running(), "work", consumer.Target{Offset: new(uint64(1))})
		s.must(err)
		s.awaitAccepted(4, 5*time.Second)
		s.expect(0, 0, 0, 0)
	})
}

func TestQueueFollowsItsTopic(t *testing.T) {
	runWorkshop(t, 1, []consumer.Option{consumer.StartAtEnd()}, func(s *workshop) {
		s.add("tea")
		s.must(s.via.Running().Topics().AddPartitions(s.ctx, "jobs", 2))
		s.add("milk") // a new partition is read from its start
		s.awaitAccepted(2, 5*time.Second)
		s.must(s.via.Running().Topics().Delete(s.ctx, "jobs"))
		s.create("jobs", 1)
		s.add("honey") // and so is a new topic with the same name
		s.awaitAccepted(3, 5*time.Second)
		s.expect(0, 0, 0, 0)
	})
}

func TestIdleQueueWritesNothing(t *testing.T) {
	runWorkshop(t, 4, nil, func(s *workshop) {
		s.add("tea")
		s.RunFor(15 * time.Second)
		written := func() (sum uint64) {
			table, kind := s.View().Table(), consumer.QueuePrefix+"work"
			for p := range table.KindPartitionsOf(kind) {
				sum += s.View().Applied(s.via, table.Kind(kind).Group(p).Name())
			}
			return sum
		}
		before := written()
		s.RunFor(time.Minute)
		s.check(before > 0 && written() == before, "its groups had %d entries, and now have %d", before, written())
		s.add("milk")
		s.awaitAccepted(2, 100*time.Millisecond)
	})
}

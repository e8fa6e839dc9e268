package kafkasuite

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/testkit/versus/jobs"
	"github.com/hupe1980/rivven-cluster/testkit/versus/payload"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// sharing is the part of a workload that describes its share group.
type sharing struct {
	workers int
	// takesOne limits each poll to one record. Otherwise the client has its defaults.
	takesOne bool
	// A round has so many jobs, each of which takes jobTime.
	jobs    int
	jobTime time.Duration
}

func queueOf(name string, partitions int, s sharing) workload {
	return workload{name: "queue/" + name, partitions: partitions, isSmall: true, batchBytes: 16 << 10, linger: time.Millisecond, open: 16_000, sharing: s}
}

// maxKafkaMembers is the default of Kafka's group.share.max.size.
const maxKafkaMembers = 200

var (
	queueBacklog  = queueOf("backlog", 3, sharing{workers: 3, jobs: 300_000})
	queueSingle   = queueOf("single", 3, sharing{workers: jobs.Workers, takesOne: true, jobs: 6000})
	queueSlow     = queueOf("slow", 3, sharing{workers: jobs.Workers, takesOne: true, jobs: jobs.SlowJobs, jobTime: jobs.SlowTime})
	queueDefaults = queueOf("slow/defaults", 3, sharing{workers: jobs.Workers, jobs: jobs.SlowJobs, jobTime: jobs.SlowTime})
	queueHeld     = queueOf("held", 1, sharing{workers: 4, jobs: jobs.HeldJobs})
	queueKill     = queueOf("kill", 3, sharing{workers: jobs.Workers, takesOne: true, jobs: jobs.KillJobs, jobTime: jobs.KillTime})
	queueIdle     = queueOf("idle", maxKafkaMembers, sharing{workers: maxKafkaMembers})
)

var queuesMix = []setup{{queueSingle, false}, {queueBacklog, false}}

// queueCases ends with a failure.
func (b *bench) queueCases(systems []string) (cases []runner.Case) {
	add := func(w workload, unit string, rounds int, limit runner.Limit, do round) {
		measure := func(ctx context.Context, r runner.Round) (runner.Sample, error) {
			if r.Quick && w == queueIdle {
				return b.measure(ctx, r, setup{workload: queueOf("idle", 30, sharing{workers: 30})}, do)
			}
			return b.measure(ctx, r, setup{workload: w}, do)
		}
		c := runner.Case{Name: w.name, Unit: unit, Slow: true, Limits: []runner.Limit{limit}, Measure: runner.Each(measure, systems...)}
		if rounds > 0 {
			c.Rounds = func() int { return rounds }
		} else {
			c.Per = "1,000 records"
		}
		delete(c.Measure, fastKafka)
		delete(c.Measure, syncingKafka)
		cases = append(cases, c)
	}
	add(queueBacklog, "1/s", 0, runner.Limit{Against: defaultKafka, AtLeast: 2}, (*session).workOff)
	add(queueSingle, "1/s", 0, runner.Limit{Against: defaultKafka, AtLeast: 1}, (*session).workOff)
	add(queueSlow, "s", 3, jobs.SlowLimit, (*session).workSlowly)
	add(queueDefaults, "s", 3, jobs.SlowLimit, (*session).workSlowly)
	add(queueHeld, "count", 1, jobs.HeldLimit, (*session).holdOne)
	add(queueIdle, "% of a core", 1, runner.Limit{Against: defaultKafka, AtMost: 1}, (*session).waitForWork)
	add(queueKill, "ms", 3, jobs.KillLimit, (*session).killAmidWork)
	return cases
}

// A gang is the members of a share group. Each handles the records of a poll one after the other.
type gang struct {
	jobs.Tally
	clients []*kgo.Client
	// gate is locked while a backlog builds up.
	gate sync.RWMutex
	// hold has a channel while the next job is to be held. It gets a value when that begins, and another one ends it.
	hold atomic.Pointer[chan struct{}]
}

// hire starts the workers, and returns once each has its partitions and the group has handled what the topic holds.
func (s *session) hire() error {
	if err := s.configureGroup(); err != nil {
		return err
	}
	s.gang.Reset()
	options := []kgo.Opt{kgo.ShareGroup(s.topic), kgo.ConsumeTopics(s.topic)}
	if s.takesOne {
		options = append(options, kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict())
	}
	if s.workload == queueHeld { // so that the holder's last fetch ends soon
		options = append(options, kgo.FetchMaxWait(holdPause/2))
	}
	for range s.workers {
		client, err := s.cluster.connect(s.hasTLS, options...)
		if err != nil {
			return err
		}
		s.gang.clients = append(s.gang.clients, client)
		go s.work(client)
		time.Sleep(arrivalTime / jobs.Crowd)
	}
	if _, err := s.gang.Await(s.ctx, int(s.sent)); err != nil {
		return err
	}
	return runner.Until(s.ctx, s.checkAssigned)
}

// configureGroup lets Kafka begin at the oldest record, as we do. A held job needs a lock that lasts as long.
func (s *session) configureGroup() error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: s.topic}
	set := func(name, value string) {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	set("share.auto.offset.reset", "earliest")
	if s.workload == queueHeld {
		set("share.record.lock.duration.ms", fmt.Sprint(jobs.HoldTime.Milliseconds()))
	}
	request := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	return runner.Until(s.ctx, func() error {
		answer, err := request.RequestWith(s.ctx, s.producer)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(answer.Resources[0].ErrorCode)
	})
}

func (s *session) checkAssigned() error {
	answer, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{s.topic}}).RequestWith(s.ctx, s.producer)
	if err != nil {
		return err
	}
	assigned := 0
	for _, m := range answer.Groups[0].Members {
		assigned += min(len(m.Assignment.TopicPartitions), 1)
	}
	if assigned < s.workers {
		return fmt.Errorf("%d of %d members have partitions", assigned, s.workers)
	}
	return nil
}

// work leaves it to the client to accept the records of a poll with the next.
func (s *session) work(client *kgo.Client) {
	g := &s.gang
	for s.ctx.Err() == nil {
		records := client.PollFetches(s.ctx).Records() // the client recovers from errors by itself
		g.gate.RLock()
		g.gate.RUnlock() //nolint:staticcheck // it only waits for the gate
		for _, r := range records {
			if err := checkPlace(r); err != nil || !bytes.Equal(r.Value[payload.IDBytes:], s.body(placeOf(r))) {
				s.fail(cmp.Or(err, fmt.Errorf("the record at offset %d of partition %d has changed", r.Offset, r.Partition)))
			}
			if hold := g.hold.Load(); hold != nil && g.hold.CompareAndSwap(hold, nil) {
				client.PauseFetchTopics(s.topic) // or it would hold the records that it prefetches too
				*hold <- struct{}{}
				<-*hold
				client.ResumeFetchTopics(s.topic)
			}
			if s.jobTime > 0 {
				time.Sleep(s.jobTime)
			}
			g.Add(placeOf(r).id(), r.Partition, time.Now())
		}
	}
}

// addJobs begins a round.
func (s *session) addJobs(count int) error {
	s.gang.Reset()
	return s.sendToAll(count / s.partitions)
}

// workOff returns the rate at which the group works off a backlog. A short round has a part of it.
func (s *session) workOff(length time.Duration) (runner.Sample, error) {
	count := max(int(float64(s.jobs)*min(length.Seconds(), 1))/s.partitions, 1) * s.partitions
	s.gang.gate.Lock()
	err := s.addJobs(count)
	var spent cost
	failure := spent.add(s.cluster, func() (int64, error) {
		s.gang.gate.Unlock()
		_, err := s.gang.Await(s.ctx, count)
		return int64(count), err
	})
	return spent.sample(), cmp.Or(err, failure)
}

// workSlowly returns the seconds from the first job's send to the last one's end.
func (s *session) workSlowly(time.Duration) (runner.Sample, error) {
	began := time.Now()
	if err := s.addJobs(s.jobs); err != nil {
		return runner.Sample{}, err
	}
	ended, err := s.gang.Await(s.ctx, s.jobs)
	return runner.Sample{Value: ended.Sub(began).Seconds()}, err
}

const holdPause = time.Second

// holdOne returns how many other jobs end while the first is held. It lets go once all have, or before the lock ends.
func (s *session) holdOne(time.Duration) (runner.Sample, error) {
	hold := make(chan struct{})
	s.gang.hold.Store(&hold)
	if err := s.addJobs(1); err != nil {
		return runner.Sample{}, err
	}
	select {
	case <-hold:
	case <-s.ctx.Done():
		return runner.Sample{}, s.ctx.Err()
	}
	defer close(hold)
	held, cancel := context.WithTimeout(s.ctx, jobs.HoldTime-holdPause)
	defer cancel()
	time.Sleep(holdPause)
	err := s.sendToAll(s.jobs - 1)
	_, _ = s.gang.Await(held, s.jobs-1) // the count says how far it has come
	return runner.Sample{Value: float64(s.gang.Count())}, err
}

func (s *session) waitForWork(length time.Duration) (runner.Sample, error) {
	return jobs.Idle(s.cluster.system, s.cluster.processes(), length, processorTime), s.checkAssigned()
}

func (s *session) killAmidWork(time.Duration) (runner.Sample, error) {
	victim, err := s.victim()
	if err == nil {
		err = s.addJobs(s.jobs)
	}
	if err == nil {
		_, err = s.gang.Await(s.ctx, s.jobs/4)
	}
	if err != nil {
		return runner.Sample{}, err
	}
	victim.kill()
	_, err = s.gang.Await(s.ctx, s.jobs)
	time.Sleep(time.Second) // for the repeats
	return s.gang.Pause(s.cluster.system), err
}

// awaitHeartbeats gives each member the time to hear of its partitions, which Kafka says only with a heartbeat.
func (s *session) awaitHeartbeats(time.Duration) (runner.Sample, error) {
	const heartbeatInterval = 5 * time.Second
	if s.cluster.system != rivven {
		time.Sleep(heartbeatInterval)
	}
	return runner.Sample{}, nil
}

func (g *gang) dismiss() {
	_ = runner.Together(len(g.clients), func(i int) error {
		g.clients[i].Close()
		return nil
	})
}

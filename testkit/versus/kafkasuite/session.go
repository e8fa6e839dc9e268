package kafkasuite

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/testkit/versus/payload"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// A session is a new topic on one cluster, with its producers and its groups.
type session struct {
	setup
	cluster *cluster
	topic   string
	// ctx ends with the first wrong answer that any of the clients gets, and has that as its cause.
	ctx  context.Context
	fail context.CancelCauseFunc

	producer *kgo.Client
	members  []*member
	gang     gang
	traffic  traffic
	// Only workloads with transactions have these further producers.
	transactors []*kgo.Client
	empty       []*emptyProducer
	// ends has the next offset of each partition, and sent is their sum.
	ends []int64
	sent int64
	// idleSince is when the topic was ready, or when the last burst ended.
	idleSince time.Time

	// mu guards the times of keyed records, which the producer and the group share.
	mu     sync.Mutex
	dueAt  map[place]time.Time
	delays []time.Duration
}

// A round takes one sample. It does some work even if its length is zero.
type round func(s *session, length time.Duration) (runner.Sample, error)

func beginSession(ctx context.Context, c *cluster, with setup) (s *session, err error) {
	c.topics++
	s = &session{setup: with, cluster: c, topic: fmt.Sprint("events", c.topics), ends: make([]int64, with.partitions), dueAt: map[place]time.Time{}}
	if s.producer, err = c.connect(s.hasTLS, s.producerOptions()...); err != nil {
		return nil, err
	}
	s.ctx, s.fail = context.WithCancelCause(ctx)
	if err := s.within(patience, s.prepare); err != nil {
		s.end(ctx)
		return nil, fmt.Errorf("preparing the topic: %w", err)
	}
	return s, nil
}

// producerOptions keeps the client's defaults of idempotence and acks=all.
func (s *session) producerOptions() []kgo.Opt {
	options := []kgo.Opt{
		kgo.DefaultProduceTopic(s.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.WithHooks(&s.traffic),
		kgo.ProducerBatchCompression(s.codec), kgo.ProducerLinger(s.linger), kgo.MaxBufferedRecords(s.open),
	}
	if s.batchBytes > 0 {
		options = append(options, kgo.ProducerBatchMaxBytes(s.batchBytes))
	}
	if s.hasShortBackoff { // the default is 20 ms
		options = append(options, kgo.ConcurrentTransactionsBackoff(time.Millisecond))
	}
	if s.isImpatient { // by default it waits 20 s for a silent server, which would hide how long the systems take
		options = append(options, kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second),
			kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))
	}
	return options
}

// prepare returns once each partition has its backlog, or else one record, and the groups have read that. A cold
// topic stays empty.
func (s *session) prepare() error {
	if err := s.createTopic(); err != nil {
		return err
	}
	if s.isCold {
		s.idleSince = time.Now()
		return nil
	}
	for i := range s.groups {
		if err := s.join(fmt.Sprintf("%s-%d", s.topic, i)); err != nil {
			return err
		}
	}
	if err := s.sendToAll(max(s.backlogMiB<<20/payload.EventBytes/s.partitions, 1)); err != nil {
		return err
	}
	if s.workers > 0 {
		return s.hire()
	}
	if s.isTransactional {
		return s.prepareTransactions()
	}
	return s.prepareEmptyProducers()
}

func (s *session) createTopic() error {
	admin, err := s.cluster.connectAny()
	if err != nil {
		return err
	}
	defer admin.Close()
	if err := s.requestTopic(admin); err != nil {
		return err
	}
	for _, broker := range admin.SeedBrokers() { // each learns of the topic in its own time
		if _, err := s.awaitLeaders(broker, replicas); err != nil {
			return err
		}
	}
	return nil
}

// requestTopic repeats CreateTopics until the topic exists.
func (s *session) requestTopic(admin *kgo.Client) error {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{
		{Topic: s.topic, NumPartitions: int32(s.partitions), ReplicationFactor: replicas},
	}
	return runner.Until(s.ctx, func() error {
		answer, err := request.RequestWith(s.ctx, admin)
		if err != nil || answer.Topics[0].ErrorCode == kerr.TopicAlreadyExists.Code { // by an earlier attempt
			return err
		}
		return kerr.ErrorForCode(answer.Topics[0].ErrorCode)
	})
}

// awaitLeaders returns the servers that lead partitions, once each partition has a leader and so many replicas in sync.
func (s *session) awaitLeaders(asked kmsg.Requestor, inSync int) (leaders []int32, _ error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &s.topic}}
	err := runner.Until(s.ctx, func() error {
		answer, err := request.RequestWith(s.ctx, asked)
		if err != nil {
			return err
		}
		leaders = nil
		for _, p := range answer.Topics[0].Partitions {
			if p.Leader > 0 && s.cluster.servers[p.Leader-1].running != nil && len(p.ISR) >= inSync {
				leaders = append(leaders, p.Leader)
			}
		}
		if len(leaders) < s.partitions {
			return fmt.Errorf("only %d of %d partitions have a leader and %d replicas in sync", len(leaders), s.partitions, inSync)
		}
		return nil
	})
	slices.Sort(leaders)
	return slices.Compact(leaders), err
}

// within ends the session if work takes too long. It also returns what any client has found wrong in the meantime.
func (s *session) within(limit time.Duration, work func() error) error {
	timer := time.AfterFunc(limit, func() { s.fail(fmt.Errorf("no result within %v", limit)) })
	defer timer.Stop()
	err := work()
	cause := context.Cause(s.ctx)
	if err != nil && cause != nil {
		return fmt.Errorf("%w: %w", cause, err)
	}
	return cmp.Or(err, cause)
}

func (s *session) take(do round, length time.Duration) (sample runner.Sample, err error) {
	const perTransaction = 3 * time.Millisecond
	err = s.within(length+patience+time.Duration(s.emptyTransactions)*perTransaction, func() (err error) {
		sample, err = do(s, length)
		return err
	})
	return sample, err
}

// send waits only while too many records are open.
func (s *session) send(partition int32) { s.sendThen(partition, s.checkAnswer) }

func (s *session) sendThen(partition int32, answered func(*kgo.Record, error)) {
	s.producer.Produce(s.ctx, s.record(place{partition, s.ends[partition]}), answered)
	s.ends[partition]++
	s.sent++
}

func (s *session) checkAnswer(r *kgo.Record, err error) {
	if err = cmp.Or(err, checkPlace(r)); err != nil {
		s.fail(fmt.Errorf("producing: %w", err))
	}
}

// sendToAll adds records to each partition, and waits for them.
func (s *session) sendToAll(records int) error {
	for partition := range int32(s.partitions) {
		for range records {
			s.send(partition)
		}
	}
	return s.drain()
}

// drain waits until all records are acknowledged, and each group has read them.
func (s *session) drain() error {
	if err := s.producer.Flush(s.ctx); err != nil {
		return err
	}
	for _, m := range s.members {
		m.await(s.ctx, s.sent)
	}
	return s.ctx.Err()
}

func (s *session) closeClients() {
	s.fail(nil)
	s.producer.Close()
	s.gang.dismiss()
	for _, m := range s.members {
		m.client.Close()
	}
	for _, producer := range s.transactors {
		producer.Close()
	}
	for _, p := range s.empty {
		p.client.Close()
	}
}

// end also deletes the topic, so that later cases don't pay for it.
func (s *session) end(ctx context.Context) {
	s.closeClients()
	if err := s.deleteTopic(ctx); err != nil && ctx.Err() == nil {
		fmt.Fprintf(os.Stderr, "the topic of %s stays: %v\n", s.name, err)
	}
}

func (s *session) deleteTopic(ctx context.Context) error {
	admin, err := s.cluster.connectAny()
	if err != nil {
		return err
	}
	defer admin.Close()
	request := kmsg.NewPtrDeleteTopicsRequest()
	request.TopicNames = []string{s.topic}
	request.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &s.topic}}
	answer, err := request.RequestWith(ctx, admin.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(answer.Topics[0].ErrorCode)
}

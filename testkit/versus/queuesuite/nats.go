package queuesuite

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"sync"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	// These are the defaults of consumer.Queue.
	lock, openPerPartition = 10 * time.Second, 2000
	// Nobody answers during an election, and the client's defaults would count against NATS.
	requestTimeout = time.Second
)

type natsQueue struct {
	load
	handler  *handler
	streams  jetstream.JetStream
	starting sync.Once
}

func startNATS(_ context.Context, s server, h *handler) (queue, error) {
	own, err := netip.ParseAddrPort(s.Routes[s.Node.ID-1])
	if err != nil {
		return nil, err
	}
	options := &natsserver.Options{
		ServerName: fmt.Sprint("nats", s.Node.ID), Host: own.Addr().String(), Port: natsserver.RANDOM_PORT, NoLog: true, NoSigs: true,
		JetStream: true, StoreDir: s.Node.DataDir, SyncAlways: true,
		Cluster: natsserver.ClusterOpts{Name: "versus", Host: own.Addr().String(), Port: int(own.Port())},
	}
	for _, route := range s.Routes {
		options.Routes = append(options.Routes, &url.URL{Scheme: "nats", Host: route})
	}
	running, err := natsserver.NewServer(options)
	if err != nil {
		return nil, err
	}
	running.Start()
	if !running.ReadyForConnections(time.Minute) {
		return nil, fmt.Errorf("%s takes no connections", running.Name())
	}
	connection, err := nats.Connect("", nats.InProcessServer(running))
	if err != nil {
		return nil, err
	}
	streams, err := jetstream.New(connection)
	return &natsQueue{load: s.Load, handler: h, streams: streams}, err
}

func (q *natsQueue) prepare(ctx context.Context) error {
	attempt, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	config := jetstream.StreamConfig{Name: topicName, Replicas: servers, Storage: jetstream.FileStorage, Retention: jetstream.WorkQueuePolicy}
	stream, err := q.streams.CreateStream(attempt, config)
	if err != nil {
		return err
	}
	pull, err := stream.CreateConsumer(attempt, jetstream.ConsumerConfig{
		Durable: queueName, AckWait: lock, MaxAckPending: openPerPartition * q.Partitions, MaxWaiting: 2 * servers * q.WorkersPerServer,
	})
	if err != nil {
		return err
	}
	q.starting.Do(func() { err = q.startWorkers(ctx, pull) })
	return err
}

func (q *natsQueue) startWorkers(ctx context.Context, pull jetstream.Consumer) error {
	wait := 30 * time.Second // the client's default
	if q.JobTime > 0 {
		wait = requestTimeout
	}
	next := func() (jetstream.Msg, error) { return pull.Next(jetstream.FetchMaxWait(wait)) }
	if q.Prefetches {
		buffered, err := pull.Messages()
		if err != nil {
			return err
		}
		next = func() (jetstream.Msg, error) { return buffered.Next() }
	}
	for range q.WorkersPerServer {
		go func() {
			for ctx.Err() == nil {
				if m, err := next(); err == nil {
					q.run(m)
				} else if !errors.Is(err, nats.ErrTimeout) {
					time.Sleep(10 * time.Millisecond)
				}
			}
		}()
	}
	return nil
}

// run ignores errors, after which a job comes again.
func (q *natsQueue) run(m jetstream.Msg) {
	if q.handler.isHeld(m.Data()) {
		go func() {
			for range time.Tick(lock / 4) { // until the process ends
				_ = m.InProgress()
			}
		}()
	}
	if q.handler.handle(m.Data()) == nil {
		_ = m.Ack()
	}
}

func (q *natsQueue) produce(ctx context.Context, first, count int) error {
	const window = 1000
	for from := first; from < first+count; from += window {
		var answers []jetstream.PubAckFuture
		for id := from; id < min(from+window, first+count); id++ {
			answer, err := q.streams.PublishAsync(topicName, contentOf(id))
			if err != nil {
				return err
			}
			answers = append(answers, answer)
		}
		for _, answer := range answers {
			select {
			case <-answer.Ok():
			case err := <-answer.Err():
				return err
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

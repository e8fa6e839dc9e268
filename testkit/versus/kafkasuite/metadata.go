package kafkasuite

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// amidMetadata runs work while one client for each partition asks for the topic's metadata, again and again. That
// leaves no processor idle. answers counts what the clients get.
func (s *session) amidMetadata(work func(answers *atomic.Int64) error) error {
	ctx, stop := context.WithCancel(s.ctx)
	var answers atomic.Int64
	var answered, running sync.WaitGroup
	defer running.Wait()
	defer stop()
	answered.Add(s.partitions)
	for i := range s.partitions {
		running.Go(func() {
			markAnswered := sync.OnceFunc(answered.Done)
			defer markAnswered()
			err := s.keepAsking(ctx, s.cluster.servers[i%replicas].plainAddress, func() {
				answers.Add(1)
				markAnswered()
			})
			if ctx.Err() == nil {
				s.fail(fmt.Errorf("asking for metadata: %w", err))
			}
		})
	}
	answered.Wait()
	return work(&answers)
}

// keepAsking checks only the size of each answer. Decoding it would take the processors from the servers, and the
// measured requests would wait in this process.
func (s *session) keepAsking(ctx context.Context, address string, onAnswer func()) error {
	const version, leastPartitionBytes = 12, 18 + 2*4*2 // with two replicas in sync
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = socket.Close() })
	request := &kmsg.MetadataRequest{Version: version, Topics: []kmsg.MetadataRequestTopic{{Topic: &s.topic}}}
	frame := kmsg.NewRequestFormatter().AppendRequest(nil, request, 1)
	in := bufio.NewReaderSize(socket, 64<<10)
	for {
		if _, err := socket.Write(frame); err != nil {
			return err
		}
		var size uint32
		if err := binary.Read(in, binary.BigEndian, &size); err != nil {
			return err
		}
		if int(size) < s.partitions*leastPartitionBytes {
			return fmt.Errorf("the answer has only %d bytes", size)
		}
		if _, err := in.Discard(int(size)); err != nil {
			return err
		}
		onAnswer()
	}
}

// answerMetadata returns the microseconds of processor time that the servers need for one answer.
func (s *session) answerMetadata(length time.Duration) (runner.Sample, error) {
	var spent cost
	err := s.amidMetadata(func(answers *atomic.Int64) error {
		return spent.add(s.cluster, func() (int64, error) {
			before := answers.Load()
			time.Sleep(length)
			return max(answers.Load()-before, 1), nil
		})
	})
	return runner.Sample{Value: 1e6 * spent.servers.Seconds() / float64(spent.records)}, err
}

// createAmidMetadata returns the milliseconds that the slowest of five new topics takes.
func (s *session) createAmidMetadata(time.Duration) (runner.Sample, error) {
	admin, err := s.cluster.connectAny()
	if err != nil {
		return runner.Sample{}, err
	}
	defer admin.Close()
	if _, err := s.timeNewTopic(admin); err != nil { // so that its handshakes don't count
		return runner.Sample{}, err
	}
	var times []time.Duration
	err = s.amidMetadata(func(*atomic.Int64) error {
		for range 5 {
			took, err := s.timeNewTopic(admin)
			if err != nil {
				return err
			}
			times = append(times, took)
		}
		return nil
	})
	return runner.Sample{Value: 1000 * runner.Quantile(times, 1).Seconds(), P50: runner.Quantile(times, 0.5)}, err
}

// sideTopic returns a session that only stands for another new topic, which has one partition.
func (s *session) sideTopic() *session {
	s.cluster.topics++
	side := &session{cluster: s.cluster, topic: fmt.Sprint("events", s.cluster.topics), ctx: s.ctx}
	side.partitions = 1
	return side
}

// timeNewTopic returns how long the answer to CreateTopics takes, and deletes the topic again.
func (s *session) timeNewTopic(admin *kgo.Client) (time.Duration, error) {
	side := s.sideTopic()
	began := time.Now()
	if err := side.requestTopic(admin); err != nil {
		return 0, err
	}
	took := time.Since(began)
	// Kafka's brokers may not know the topic yet.
	return took, runner.Until(s.ctx, func() error { return side.deleteTopic(s.ctx) })
}

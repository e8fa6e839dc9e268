package kafkasuite

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A member is the only one of its group, and commits as the client does by default.
type member struct {
	client   *kgo.Client
	read     atomic.Int64
	progress chan struct{}
}

func (s *session) join(group string) error {
	client, err := s.cluster.connect(s.hasTLS, kgo.ConsumerGroup(group), kgo.ConsumeTopics(s.topic))
	if err != nil {
		return err
	}
	m := &member{client: client, progress: make(chan struct{}, 1)}
	s.members = append(s.members, m)
	go func() {
		next := make([]int64, s.partitions)
		for {
			records, err := s.poll(client, next)
			if err != nil {
				s.fail(fmt.Errorf("group %s: %w", group, err))
				return
			}
			m.read.Add(records)
			select {
			case m.progress <- struct{}{}:
			default:
			}
		}
	}()
	return nil
}

func (m *member) await(ctx context.Context, records int64) {
	for m.read.Load() < records && ctx.Err() == nil {
		select {
		case <-m.progress:
		case <-ctx.Done():
		}
	}
}

// poll waits for records, checks them, and returns their number.
func (s *session) poll(client *kgo.Client, next []int64) (records int64, _ error) {
	fetches := client.PollFetches(s.ctx)
	for r := range fetches.RecordsAll() {
		if err := s.checkNext(r, next); err != nil {
			return 0, err
		}
		if s.isKeyed {
			s.noteArrival(placeOf(r))
		}
		records++
	}
	return records, fetches.Err()
}

func (s *session) noteArrival(p place) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if due, ok := s.dueAt[p]; ok {
		s.delays = append(s.delays, time.Since(due))
		delete(s.dueAt, p)
	}
}

// readAll lets a new consumer read the whole topic.
func (s *session) readAll(spent *cost) error {
	options := []kgo.Opt{kgo.WithHooks(&s.traffic)}
	if s.hasRack {
		options = append(options, kgo.Rack(zoneOf(1)))
	}
	client, err := s.connectReader(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	return spent.add(s.cluster, func() (int64, error) { return s.sent, s.readFrom(client, make([]int64, s.partitions)) })
}

// connectReader returns a client that has made its handshakes. They aren't measured, because a real backlog is much longer than ours.
func (s *session) connectReader(options ...kgo.Opt) (*kgo.Client, error) {
	client, err := s.cluster.connect(s.hasTLS, options...)
	if err != nil {
		return nil, err
	}
	if err := s.greetLeaders(client); err != nil {
		client.Close()
		return nil, err
	}
	return client, nil
}

func (s *session) greetLeaders(client *kgo.Client) error {
	leaders, err := s.awaitLeaders(client, 1)
	if err != nil {
		return err
	}
	for _, leader := range leaders {
		for _, request := range []kmsg.Request{kmsg.NewPtrListOffsetsRequest(), kmsg.NewPtrFetchRequest()} { // each has its own connection
			if _, err := client.Broker(int(leader)).Request(s.ctx, request); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkEnds reads the last record of a few partitions back.
func (s *session) checkEnds() error {
	const checked = 4
	client, err := s.cluster.connectAny()
	if err != nil {
		return err
	}
	defer client.Close()
	from := slices.Clone(s.ends)
	for partition := 0; partition < s.partitions; partition += max(s.partitions/checked, 1) {
		from[partition] = max(from[partition]-1, 0)
	}
	return s.readFrom(client, from)
}

// readFrom reads from an offset in each partition to the end.
func (s *session) readFrom(client *kgo.Client, next []int64) error {
	s.assign(client, next)
	for !slices.Equal(next, s.ends) {
		if _, err := s.poll(client, next); err != nil {
			return err
		}
	}
	return nil
}

// assign lets a client consume each partition that has records from its offset on.
func (s *session) assign(client *kgo.Client, from []int64) {
	offsets := map[int32]kgo.Offset{}
	for partition, offset := range from {
		if offset < s.ends[partition] {
			offsets[int32(partition)] = kgo.NewOffset().At(offset)
		}
	}
	client.AddConsumePartitions(map[string]map[int32]kgo.Offset{s.topic: offsets})
}

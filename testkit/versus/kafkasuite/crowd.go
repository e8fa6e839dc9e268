package kafkasuite

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// These cases have as many clients as their topic has partitions. Each client has its own connections.

var (
	crowded = workload{name: "crowd", partitions: 1000, open: 1000, run: 1}
	// quickCrowd replaces crowded in a quick run.
	quickCrowd = workload{name: "crowd", partitions: 30, open: 30, run: 1}
)

const (
	// arrivalTime is how long it takes until all members have been started, as in a large deployment.
	arrivalTime = 10 * time.Second
	// idleRounds is how many times longer than other rounds a group idles. Members send a request only every few
	// seconds.
	idleRounds = 5
)

// crowdCases returns the cases with many clients.
func (b *bench) crowdCases(systems []string) (cases []runner.Case) {
	add := func(name, unit string, limit runner.Limit, do round, systems ...string) {
		measure := func(ctx context.Context, r runner.Round) (runner.Sample, error) {
			if r.Quick {
				return b.measure(ctx, r, setup{workload: quickCrowd}, do)
			}
			if r.System != rivven && r.Number == 0 { // the warm-up has no crowd, so Java hasn't compiled these paths
				if _, err := b.measure(ctx, r, setup{workload: crowded}, do); err != nil {
					return runner.Sample{}, err
				}
			}
			return b.measure(ctx, r, setup{workload: crowded}, do)
		}
		c := runner.Case{Name: name, Unit: unit, Slow: true, Limits: []runner.Limit{limit}}
		c.Rounds = func() int { return 3 }
		c.Measure = runner.Each(measure, systems...)
		delete(c.Measure, fastKafka)
		cases = append(cases, c)
	}
	twiceKafkas := runner.Limit{Against: defaultKafka, AtMost: 2}
	for _, p := range []protocol{classic, newer} {
		add("crowd/form/"+string(p), "s", twiceKafkas, p.form, systems...)
		add("crowd/idle/"+string(p), "% of a core", twiceKafkas, p.idle, systems...)
	}
	add("metadata/answer", "µs", runner.Limit{Against: defaultKafka, AtMost: 1}, (*session).answerMetadata, systems...)
	add("metadata/create", "ms", runner.Limit{AtMost: 1000}, (*session).createAmidMetadata, systems...)
	for _, p := range []protocol{classic, newer} {
		add("starved/"+string(p), "s", runner.Limit{AtMost: starvedPatience.Seconds()}, p.starve, rivven)
		cases[len(cases)-1].Rounds = func() int { return 1 }
	}
	return cases
}

// A protocol is the way in which the members of a group get their partitions.
type protocol string

const (
	classic protocol = "classic"
	newer   protocol = "consumer"
)

// A crowd is a group with one member for each partition.
type crowd struct {
	session *session
	// stop ends the members, and running waits for that.
	stop    context.CancelFunc
	running sync.WaitGroup

	mu sync.Mutex
	// held counts the partitions of each member, and isRead has those whose last record a member has got.
	held   []int
	isRead map[int32]bool
}

// gather starts the members one after the other, in the background.
func (s *session) gather(p protocol) *crowd {
	ctx, stop := context.WithCancel(s.ctx)
	c := &crowd{session: s, stop: stop, held: make([]int, s.partitions), isRead: map[int32]bool{}}
	group := fmt.Sprintf("%s-%d", s.topic, time.Now().UnixNano())
	for i := range s.partitions {
		c.running.Go(func() {
			select {
			case <-time.After(arrivalTime * time.Duration(i) / time.Duration(crowded.partitions)):
			case <-ctx.Done():
				return
			}
			if err := c.runMember(ctx, i, group, p); err != nil {
				s.fail(fmt.Errorf("member %d: %w", i, err))
			}
		})
	}
	return c
}

// runMember keeps the client's defaults, which include its cooperative assignor and a commit every five seconds.
func (c *crowd) runMember(ctx context.Context, i int, group string, p protocol) error {
	count := func(sign int) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.held[i] += sign * len(partitions[c.session.topic])
		}
	}
	options := []kgo.Opt{
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(c.session.topic),
		kgo.OnPartitionsAssigned(count(1)), kgo.OnPartitionsRevoked(count(-1)), kgo.OnPartitionsLost(count(-1)),
	}
	if p == newer {
		options = append(options, kgo.ServerSideBalancer())
	}
	client, err := c.session.cluster.connect(c.session.hasTLS, options...)
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		for r := range client.PollFetches(ctx).RecordsAll() { // the client recovers from errors by itself
			if r.Offset == c.session.ends[r.Partition]-1 {
				c.mu.Lock()
				c.isRead[r.Partition] = true
				c.mu.Unlock()
			}
		}
	}
	return nil
}

// checkFormed returns nil once each member has one partition, and the group has read them all.
func (c *crowd) checkFormed() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	settled := 0
	for _, partitions := range c.held {
		if partitions == 1 {
			settled++
		}
	}
	if settled < len(c.held) || len(c.isRead) < len(c.held) {
		return fmt.Errorf("only %d members have one partition, and %d partitions are read", settled, len(c.isRead))
	}
	return nil
}

func (c *crowd) disperse() {
	c.stop()
	c.running.Wait()
}

// form returns the seconds of processor time that the servers need until a new group is formed. P50 is the time that
// passes.
func (p protocol) form(s *session, _ time.Duration) (runner.Sample, error) {
	c := s.gather(p)
	defer c.disperse()
	var spent cost
	err := spent.add(s.cluster, func() (int64, error) { return 1, runner.Until(s.ctx, c.checkFormed) })
	return runner.Sample{Value: spent.servers.Seconds(), P50: spent.elapsed}, err
}

// idle returns the percent of a core that the servers together use for a formed group that gets no records.
func (p protocol) idle(s *session, length time.Duration) (runner.Sample, error) {
	c := s.gather(p)
	defer c.disperse()
	if err := runner.Until(s.ctx, c.checkFormed); err != nil {
		return runner.Sample{}, err
	}
	time.Sleep(idleRounds * length) // the members commit what they have read
	var spent cost
	err := spent.add(s.cluster, func() (int64, error) {
		time.Sleep(idleRounds * length)
		return 1, nil
	})
	return runner.Sample{Value: 100 * spent.servers.Seconds() / spent.elapsed.Seconds()}, cmp.Or(err, c.checkFormed())
}

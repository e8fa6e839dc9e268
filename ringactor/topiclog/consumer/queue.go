package consumer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

// QueuePrefix and a queue's name form the name of the durable kind that stores its delivery state.
const QueuePrefix = "rivven-queue-"

const (
	defaultWorkers, maxWorkers = 16, 4096
	maxAttempts                = 1000
	defaultLock, minLock       = 10 * time.Second, 2 * time.Second
	defaultJobTimeout          = time.Hour
)

// Job is one attempt at one event of a queue.
type Job struct {
	topiclog.Event
	Topic     string
	Partition uint32
	// Attempt counts from 1.
	Attempt int
}

// JobFunc handles one job. It accepts the event by returning nil. After an error or a panic, the event comes again until
// it has used up its [Attempts], and is then dead. [Reject] makes it dead at once.
//
// ctx ends after the [Timeout], when the job's [Lock] can't be renewed, and when the [Handover] of a node that stops is over.
// A node that is paused learns late that a lock has ended, so its call may overlap with the next attempt.
type JobFunc func(ctx context.Context, n ringactor.Node, job Job) error

// Queue returns a kind whose workers share the events of a topic. Each event goes to one worker at a time, and in any
// order, until a worker accepts it or it is listed as dead. So more workers than partitions can be busy, and a slow job
// holds up no other. The name and the topic are as for [New].
//
// Each node with the kind runs [Workers] calls of handle at the same time. A queue also takes the options [Attempts],
// [Backoff], [Lock], [DeadLetters], [StartAtEnd], [StartAt], [Handover] and [Timeout], whose default here is an hour.
func Queue(name, topic string, handle JobFunc, options ...Option) ringactor.Kind {
	c := &config{name: name, topic: topic, timeout: defaultJobTimeout, handover: defaultHandover}
	c.queue = queueOptions{
		workers: defaultWorkers, attempts: delivery.DefaultAttempts, backoff: delivery.DefaultBackoff, lock: defaultLock,
	}
	for _, option := range options {
		option.apply(c)
	}
	props := actor.PropsFromProducer(func() actor.Actor { return &queueAgent{config: c, work: handle} })
	return delivery.Kind(QueuePrefix + name).With(ringactor.AsConsumer(props, func() error { return c.checkQueue(handle) }))
}

// queueOptions are the options that only a queue has.
type queueOptions struct {
	workers, attempts int
	backoff, lock     time.Duration
	deadLetters       string
}

func (c *config) checkQueue(handle JobFunc) error {
	switch q := c.queue; {
	case handle == nil:
		return errors.New("the queue has no function")
	case c.skipsLost || c.hasFullPages || c.isExactlyOnce || c.pageBytes != 0 || c.commitEvery != 0:
		return errors.New("a queue takes none of the options SkipLost, FullPages, ExactlyOnce, PageBytes and CommitEvery")
	case q.workers < 1 || q.workers > maxWorkers:
		return fmt.Errorf("the queue has %d workers, want 1 to %d", q.workers, maxWorkers)
	case q.attempts < 1 || q.attempts > maxAttempts:
		return fmt.Errorf("the queue makes %d attempts, want 1 to %d", q.attempts, maxAttempts)
	case q.backoff < 0 || q.backoff > delivery.MaxBackoff:
		return fmt.Errorf("the queue's backoff is %v, want 0 to %v", q.backoff, delivery.MaxBackoff)
	case q.lock < minLock:
		return fmt.Errorf("the queue's lock lasts %v, want at least %v", q.lock, minLock)
	case c.timeout <= 0 || c.handover <= 0:
		return fmt.Errorf("the queue's timeout is %v and its handover %v, want positive ones", c.timeout, c.handover)
	case q.deadLetters == "":
	case q.deadLetters == c.topic:
		return errors.New("the queue's dead letters would go to its own topic")
	default:
		if err := metadata.ValidTopicName(q.deadLetters); err != nil {
			return err
		}
	}
	return errors.Join(checkName(c.name), metadata.ValidTopicName(c.topic))
}

// rules ignores the stored settings, because a queue in Go has its options in the app.
func (c *config) rules([]delivery.Setting) delivery.Rules {
	rules := delivery.Rules{
		Lock: c.queue.lock, Backoff: c.queue.backoff, Attempts: c.queue.attempts,
		MaxOpen: max(delivery.DefaultMaxOpen, c.queue.workers), DeadLetters: delivery.DeadLetters{Topic: c.queue.deadLetters},
	}
	rules.Start.AtEnd = c.start.End
	if c.start.Time != nil {
		rules.Start.At = *c.start.Time
	}
	return rules
}

// Workers sets how many jobs of a queue run at the same time on each node: 1 to 4,096, by default 16.
func Workers(n int) Option { return Option{func(c *config) { c.queue.workers = n }} }

// Attempts sets how often a queue delivers an event before that is dead: 1 to 1,000, by default 5. An attempt that a
// graceful shutdown interrupts doesn't count.
func Attempts(n int) Option { return Option{func(c *config) { c.queue.attempts = n }} }

// Backoff sets the pause after an event's first failed attempt in a queue. Each later pause is five times as long, up to a
// minute. With the default of 400 ms, five attempts outlast an outage of a minute.
func Backoff(first time.Duration) Option { return Option{func(c *config) { c.queue.backoff = first }} }

// Lock sets how long the jobs of a node that has died wait before other workers get them. The default is ten seconds, and
// the minimum two. A running job's lock is renewed, however long the job takes.
func Lock(d time.Duration) Option { return Option{func(c *config) { c.queue.lock = d }} }

// DeadLetters makes a queue move its dead events to a topic, with headers that name their source and their last error.
// They stay listed as dead until they are stored there. The topic must have log.records=true.
func DeadLetters(topic string) Option { return Option{func(c *config) { c.queue.deadLetters = topic }} }

// Reject marks an error of a [JobFunc] as final, so that its event is dead without further attempts. The result may be
// wrapped. It is nil if err is.
func Reject(err error) error {
	if err == nil {
		return nil
	}
	return &rejection{err}
}

type rejection struct{ error }

func (r *rejection) Unwrap() error { return r.error }

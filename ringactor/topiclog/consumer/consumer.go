// Package consumer runs a function for the events of a replicated log, and remembers how far it has got.
//
//	billing := consumer.New("billing", "orders", func(ctx context.Context, n ringactor.Node, page topiclog.Page) error {
//		return bill(ctx, page.Events)
//	})
//	n, err := node.Start(ctx, system, cfg, node.WithKinds(topics, billing))
//
// The nodes that have the kind share the topic's partitions, each on its leader's node where possible. The cursors are
// durable actors, so they survive failovers and are in backups. [Describe] shows them, and [Reset] moves them. With
// [ExactlyOnce], the function can append to other logs exactly once.
//
// If the order of the events doesn't matter, a [Queue] shares them among any number of workers.
package consumer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// KindPrefix and a consumer's name form the name of the durable kind that stores its cursors.
const KindPrefix = "rivven-consumer-"

// Func handles the next events of one partition. The page has at least one. Calls for different partitions run concurrently.
//
// Pages begin with one event, and grow until a call takes almost a second. If a larger page takes little longer than a single
// event, they grow until a call takes six times as long as that. See also [FullPages]. Events that come again may be in pages
// with other boundaries.
//
// ctx ends after the [Timeout], and when the cursor is reset. When the partition moves or the node stops, ctx ends after
// the [Handover]. The successor waits for it, but only for two seconds after that.
// A node that is paused or cut off learns of a move late, so its call may overlap with those of its successor.
type Func func(ctx context.Context, n ringactor.Node, page topiclog.Page) error

type failuresKey struct{}

// Failures tells a [Func] how often in a row it has failed on the only event of its page, so that it can put that event aside
// and return nil. Errors and panics count, whatever their cause. The result is 0 for a page with several events, but
// pages that keep failing shrink to one. The count starts again when the partition moves or its cursor is reset.
func Failures(ctx context.Context) int {
	count, _ := ctx.Value(failuresKey{}).(int)
	return count
}

// New returns a kind that calls handle for the events of a topic, at least once and in the order of each partition. The name
// identifies the cursors, and has 1 to 48 of a-z, A-Z, 0-9, underscore and dash. The topic needn't exist yet, but
// the node reports a finding after 30 seconds without it.
//
// After an error or a panic the events come again, with a pause that grows from 100 ms to 10 s. If they keep failing, the pages
// get smaller, so that the cursor stops right before the event that causes it.
//
// The cursors have three replicas. For another number, call With([ringactor.Replicas]) on the result.
func New(name, topic string, handle Func, options ...Option) ringactor.Kind {
	c := &config{
		name: name, topic: topic, handle: handle, cursors: cursorsOf(name),
		pageBytes: storage.MaxBytes, timeout: time.Minute, handover: defaultHandover,
	}
	for _, option := range options {
		option.apply(c)
	}
	props := actor.PropsFromProducer(func() actor.Actor { return &agent{config: c} })
	return c.cursors.With(ringactor.AsConsumer(props, c.check))
}

// config is the definition of a consumer or a queue, with its options applied.
type config struct {
	name, topic string
	handle      Func
	cursors     ringactor.Kind

	start         Target
	skipsLost     bool
	hasFullPages  bool
	isExactlyOnce bool
	pageBytes     int
	timeout       time.Duration
	handover      time.Duration
	commitEvery   time.Duration
	queue         queueOptions
}

func (c *config) check() error {
	switch {
	case c.handle == nil:
		return errors.New("the consumer has no function")
	case c.queue != queueOptions{}:
		return errors.New("only a queue takes the options Workers, Attempts, Backoff, Lock and DeadLetters")
	case c.pageBytes < 1 || c.pageBytes > storage.MaxBytes:
		return fmt.Errorf("the consumer's pages have %d bytes, want 1 to %d", c.pageBytes, storage.MaxBytes)
	case c.commitEvery < 0:
		return fmt.Errorf("the consumer commits every %v, want 0 or more", c.commitEvery)
	case c.timeout <= 0:
		return fmt.Errorf("the consumer's timeout is %v, want a positive one", c.timeout)
	case c.isExactlyOnce && c.timeout > ledger.MaxTimeout:
		return fmt.Errorf("the consumer's timeout is %v, want at most %v with ExactlyOnce", c.timeout, ledger.MaxTimeout)
	case c.handover <= 0:
		return fmt.Errorf("the consumer's time for a handover is %v, want a positive one", c.handover)
	}
	return errors.Join(checkName(c.name), metadata.ValidTopicName(c.topic))
}

func checkName(name string) error {
	if name == "" || metadata.ValidKindName(KindPrefix+name) != nil {
		return fmt.Errorf("%w: %.70q is no name for a consumer: want 1 to 48 of a-z, A-Z, 0-9, underscore and dash", ringactor.ErrInvalid, name)
	}
	return nil
}

// Option configures a consumer.
type Option struct{ apply func(*config) }

// StartAtEnd makes a new consumer leave out the events that a partition has when the consumer first reaches it. By default it
// begins with the oldest event. Partitions and topics that are created after the consumer are always read from their start.
func StartAtEnd() Option { return Option{func(c *config) { c.start = Target{End: true} }} }

// StartAt is like [StartAtEnd], but leaves out only the events from before t.
func StartAt(t time.Time) Option { return Option{func(c *config) { c.start = Target{Time: &t} }} }

// SkipLost lets a partition go on after a *[topiclog.LostError], as when the retention has passed its cursor. The loss is
// logged, counted, and shown as the last error. By default the partition stops until its cursor is reset.
func SkipLost() Option { return Option{func(c *config) { c.skipsLost = true }} }

// PageBytes limits the size of a page, which always has room for one event. The default and the maximum is 1 MiB.
func PageBytes(n int) Option { return Option{func(c *config) { c.pageBytes = n }} }

// FullPages gives each call all events that have been fetched, up to [PageBytes], however long calls take. It suits a function
// whose time hardly depends on the size of its page. Pages that keep failing still get smaller.
func FullPages() Option { return Option{func(c *config) { c.hasFullPages = true }} }

// Handover sets how long a running call may go on when its partition moves or its node stops. The default is four seconds, and
// a shorter time also makes pages smaller. A node that stops waits no longer than the timeout of its shutdown allows.
func Handover(d time.Duration) Option { return Option{func(c *config) { c.handover = d }} }

// CommitEvery stores the cursors at an interval, such as a second, which saves most writes if events arrive one by one. A
// partition pauses while its commit is overdue, so a crash repeats the calls of up to two intervals, and one more. Planned moves and
// stops store the cursor at once. The default of 0 stores it after each call.
func CommitEvery(d time.Duration) Option { return Option{func(c *config) { c.commitEvery = d }} }

// Timeout sets after how long the context of one call ends. The default is a minute, or an hour in a queue.
func Timeout(d time.Duration) Option { return Option{func(c *config) { c.timeout = d }} }

package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/drawn"
)

// client is what the callers on one node share.
type client struct {
	*topiclog.Client
	system *actor.ActorSystem
	// starter starts each call, because only an actor can give a simulated task a deadline.
	starter *actor.PID
}

type call struct {
	timeout time.Duration
	work    func(context.Context)
}

func (c *client) start(timeout time.Duration, work func(context.Context)) {
	c.system.Root.Send(c.starter, &call{timeout, work})
}

func (r *run) client(id int) *client {
	if r.clients[id-1] == nil {
		n := r.Node(id)
		starter := n.System().Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if c, ok := ctx.Message().(*call); ok {
				actors.Go(ctx, c.timeout, c.work)
			}
		}))
		r.clients[id-1] = &client{Client: topiclog.NewClient(n.Running()), system: n.System(), starter: starter}
	}
	return r.clients[id-1]
}

func (r *run) startCallers() {
	m := r.mix
	if m.Appenders != nil {
		r.append(drawn.OfAppenders, *m.Appenders, mainTopic, m.Topic.Partitions)
	}
	if m.Burst != nil {
		r.append(drawn.OfBurst, *m.Burst, mainTopic, m.Topic.Partitions)
	}
	if m.Quiet != nil {
		r.append(drawn.OfQuiet, *m.Quiet, quietTopic, 1)
	}
	if m.Producer != nil {
		r.produce(*m.Producer)
	}
	if m.Readers != nil {
		c := r.client(m.Readers.Node)
		for p := range uint32(m.Topic.Partitions) {
			r.at(m.Readers.From, func() { c.start(0, func(ctx context.Context) { r.read(ctx, c, p) }) })
		}
	}
}

// schedule calls write for each call of a writer, whether or not the earlier ones have returned.
func (r *run) schedule(sort drawn.Sort, w drawn.Writer, partitions int, write func(p uint32, events [][]byte)) {
	random := r.random(string(sort))
	times := make([]time.Duration, w.Calls*(1+w.Repeats))
	for i := range times {
		from := w.From + time.Duration(i/w.Calls)*w.Period
		times[i] = from + time.Duration(random.Int64N(int64(w.Until-w.From)))
	}
	slices.Sort(times)
	for i, t := range times {
		r.at(t, func() {
			events := make([][]byte, w.Events)
			for j := range events {
				events[j] = r.newEvent(w.Size)
			}
			write(uint32(i%partitions), events)
		})
	}
}

func (r *run) append(sort drawn.Sort, w drawn.Writer, topic string, partitions int) {
	c, t, open := r.client(w.Node), r.tally(sort), 0
	r.schedule(sort, w, partitions, func(p uint32, events [][]byte) {
		t.Offered++
		if w.MaxOpen > 0 && open == w.MaxOpen {
			return
		}
		open++
		began := r.Now()
		c.start(w.Timeout, func(ctx context.Context) {
			_, err := c.Append(ctx, topic, p, events...)
			open--
			if errors.Is(err, partition.ErrBusy) {
				t.Busy++
			}
			if err != nil {
				return
			}
			t.serve(r.Now() - began)
			if topic == mainTopic {
				for _, event := range events {
					r.timesOf(event).acknowledged = r.Now()
				}
			}
		})
	})
}

func (r *run) produce(w drawn.Writer) {
	producer, t := r.client(w.Node).Producer(mainTopic), r.tally(drawn.OfProducer)
	r.schedule(drawn.OfProducer, w, r.mix.Topic.Partitions, func(p uint32, events [][]byte) {
		began := r.Now()
		for _, event := range events {
			t.Offered++
			err := producer.Send(p, event, func(_ topiclog.Cursor, err error) {
				if err == nil {
					t.serve(r.Now() - began)
					r.timesOf(event).acknowledged = r.Now()
				}
			})
			if errors.Is(err, topiclog.ErrProducerStopped) {
				producer.Resume(p)
			}
		}
	})
}

// read goes on after any error, and skips the events that the retention has removed.
func (r *run) read(ctx context.Context, c *client, p uint32) {
	var from topiclog.Cursor
	for {
		for event, err := range c.Read(ctx, mainTopic, p, from) {
			if lost, ok := errors.AsType[*topiclog.LostError](err); ok {
				from = lost.Next
			} else if err == nil {
				from = event.Next
				r.timesOf(event.Data).read = r.Now()
			}
		}
		if testkit.Sleep(ctx, 10*time.Millisecond) != nil {
			return
		}
	}
}

func (r *run) consumer(c drawn.Consumer) ringactor.Kind {
	t, slowdown := r.tally(drawn.OfConsumer), r.slowdown(c.Variation)
	stall := c.StallFor
	handle := func(ctx context.Context, _ ringactor.Node, page topiclog.Page) error {
		factor := slowdown()
		perCall, perEvent := scaled(c.PerCall, factor), scaled(c.PerEvent, factor)
		if r.Now() >= r.began+c.StallAt {
			perCall += stall
			stall = 0
		}
		// Sleeping for each event would be costly, so a sleep covers as many as take about 200 ms.
		step := int(200*time.Millisecond/max(perEvent, time.Microsecond)) + 1
		for events := range slices.Chunk(page.Events, step) {
			if err := testkit.Sleep(ctx, perCall+perEvent*time.Duration(len(events))); err != nil {
				return err
			}
			perCall = 0
			for i, event := range events {
				if times := r.timesOf(event.Data); times.consumed == 0 {
					times.consumed = r.Now() - perEvent*time.Duration(len(events)-1-i)
				} else {
					t.Repeated++
				}
			}
		}
		return nil
	}
	return consumer.New("worker", mainTopic, handle, consumer.SkipLost(), consumer.Timeout(c.Timeout), consumer.PageBytes(c.PageBytes))
}

// slowdown returns a function that draws by what factor a call differs from the usual one.
func (r *run) slowdown(v drawn.Variation) func() float64 {
	random := r.random("calls")
	return func() float64 {
		switch {
		case v == drawn.Fivefold:
			return fivefold(random)
		case v == drawn.Outliers && random.IntN(20) == 0, v == drawn.SlowSpell && (r.Now()-r.began)*6/r.mix.Lasts == 1:
			return 5
		}
		return 1
	}
}

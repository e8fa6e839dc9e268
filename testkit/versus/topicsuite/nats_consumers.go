package topicsuite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// natsConsumers returns how many durable pull consumers a case has. Keyed events have one for the whole stream, so that all
// partitions share its pulls and acknowledgements.
func (t traffic) natsConsumers() int {
	switch {
	case t.Keyed:
		return 1
	case t.Consumes:
		return t.Partitions
	}
	return 0
}

func consumerName(number int) string { return fmt.Sprint("check", number) }

// createConsumers also runs them, unless the servers do that.
func (c *natsClient) createConsumers(ctx context.Context, j job) error {
	return runner.Together(j.Traffic.natsConsumers(), func(i int) error {
		cfg := jetstream.ConsumerConfig{Durable: consumerName(i), AckPolicy: jetstream.AckAllPolicy, AckWait: time.Hour, MaxAckPending: -1}
		if !j.Traffic.Keyed {
			cfg.FilterSubject = c.subjects[i]
		}
		pull, err := c.leaders[0].CreateOrUpdateConsumer(ctx, streamName(0), cfg)
		if err != nil || j.Traffic.consumesInServers() {
			return err
		}
		return startConsumer(pull, j)
	})
}

// runLedConsumers starts each consumer that this server comes to lead, so that its events cross no network.
func (b *natsBroker) runLedConsumers(ctx context.Context, j job) {
	running := make([]bool, j.Traffic.natsConsumers())
	for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		for i := range running {
			if running[i] || !b.server.JetStreamIsConsumerLeader(server.DEFAULT_GLOBAL_ACCOUNT, streamName(0), consumerName(i)) {
				continue
			}
			attempt, cancel := context.WithTimeout(ctx, requestTimeout)
			pull, err := b.streams.Consumer(attempt, streamName(0), consumerName(i))
			cancel()
			if err == nil {
				err = startConsumer(pull, j)
			}
			running[i] = err == nil
		}
	}
}

// startConsumer runs a consumer until its connection closes.
func startConsumer(pull jetstream.Consumer, j job) error {
	handler, ahead := batchHandlerOfNATS, j.Traffic.natsPage()
	if j.Traffic.Keyed {
		handler, ahead = keyedHandlerOfNATS, j.Traffic.pending()
	}
	handle := handler(j)
	_, err := pull.Consume(func(m jetstream.Msg) {
		if err := handle(m); err != nil {
			fmt.Fprintln(os.Stderr, "a consumer:", err) // the callers will miss its receipt
		}
	}, jetstream.PullMaxMessages(ahead))
	return err
}

// endsPage reports whether a page of so many messages is full, or nothing is pending after its last one.
func (t traffic) endsPage(last jetstream.Msg, messages int) bool {
	about, err := last.Metadata()
	return err != nil || about.NumPending == 0 || messages >= t.natsPage()
}

// batchHandlerOfNATS handles and acknowledges a page at a time.
func batchHandlerOfNATS(j job) func(jetstream.Msg) error {
	h := newHandler(j)
	var page [][]byte
	return func(m jetstream.Msg) error {
		page = append(page, eventsOf(m.Data())...)
		if !j.Traffic.endsPage(m, len(page)/j.Traffic.Batch) {
			return nil
		}
		err := h.handle(0, page)
		page = page[:0]
		return errors.Join(err, m.Ack())
	}
}

// keyedHandlerOfNATS handles each event at once, and acknowledges as rarely as our consumer commits.
func keyedHandlerOfNATS(j job) func(jetstream.Msg) error {
	h, t := newKeyedHandler(j), j.Traffic
	var open int
	var ackedAt time.Time
	return func(m jetstream.Msg) error {
		if err := h.handle(m.Data()); err != nil {
			return err
		}
		open++
		if time.Since(ackedAt) < t.CommitEvery || t.CommitEvery == 0 && !t.endsPage(m, open) {
			return nil
		}
		open, ackedAt = 0, time.Now()
		return m.Ack()
	}
}

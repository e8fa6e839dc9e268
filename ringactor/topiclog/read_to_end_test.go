package topiclog_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func (c *cluster) readToEnd(ctx context.Context, from topiclog.Cursor) (events []string, next topiclog.Cursor, _ error) {
	for event, err := range c.logs(c.Node(2)).ReadToEnd(ctx, "orders", 0, from) {
		if err != nil {
			return events, next, err
		}
		events = append(events, string(event.Data))
		next = event.Next
	}
	return events, next, nil
}

func (c *cluster) expectToEnd(from topiclog.Cursor, want ...string) topiclog.Cursor {
	got, next, err := c.readToEnd(c.ctx, from)
	c.check(err == nil && slices.Equal(got, want), "from %v the log has %.20q, want %.20q: %v", from, got, want, err)
	return next
}

func TestReadToEndEndsIfOnlyAbortedRecordsRemain(t *testing.T) {
	for _, config := range []topic.Config{withRecords("true"), compactedWith()} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create("orders", config)
			c.expectToEnd(fromStart)
			w := c.newWriter(c.Node(1), "w")
			w.write("a=0").abort()
			c.expectToEnd(fromStart)

			w.write("a=1").commit()
			next := c.expectToEnd(fromStart, "a=1")
			c.expectToEnd(next)
			for range 3 {
				w.write("large=" + strings.Repeat(" ", 700<<10))
			}
			w.abort()
			c.sleep(5 * time.Second)
			c.expectToEnd(next)
			c.expectToEnd(fromStart, "a=1")

			next.Offset += 1000
			_, _, err := c.readToEnd(c.ctx, next)
			c.check(errors.Is(err, ringactor.ErrCursorLost), "beyond the end, the error is %v", err)
		})
	}
}

func TestReadToEndWaitsForOpenTransactions(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", withRecords("true"))
		w := c.newWriter(c.Node(1), "w").write("open=1")
		c.put(c.Node(1), "acknowledged=1")
		var got []string
		err := errors.New("it still reads")
		c.within(c.Node(2), time.Hour, func(ctx context.Context, _ func()) { got, _, err = c.readToEnd(ctx, fromStart) })
		c.sleep(time.Minute)
		c.put(c.Node(1), "later=1")
		w.abort()
		c.sleep(5 * time.Second)
		c.check(err == nil && slices.Equal(got, []string{"acknowledged=1"}), "the reader has %q: %v", got, err)
	})
}

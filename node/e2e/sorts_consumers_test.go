//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// These are the functions of the row of stateSorts for the cursors of consumers. They do nothing unless the app runs
// internal/app/consumers.go, which a cluster that may go back to an earlier release must not.

func (c *appCluster) hasConsumer() bool {
	return slices.Contains(c.members[0].environment, "APP_CONSUMER=1")
}

func writeConsumed(ctx context.Context, c *appCluster, i item) error {
	if !c.hasConsumer() {
		return nil
	}
	if log := (item{"consumed", 1}); checkTopic(ctx, c, log) != nil {
		if err := writeTopic(ctx, c, log); err != nil {
			return err
		}
	}
	return errors.Join(c.consumes(ctx, i.key), addTo("counter")(ctx, c, i))
}

func checkConsumed(ctx context.Context, c *appCluster, i item) error {
	if !c.hasConsumer() || c.lacksAppData {
		return nil
	}
	return errors.Join(c.consumes(ctx, "unset"), readFrom("counter")(ctx, c, i))
}

func resizeConsumed(ctx context.Context, c *appCluster, _ item) error {
	if !c.hasConsumer() {
		return nil
	}
	return eventually(ctx, func() error { return resizeTracked(ctx, c, item{key: "consumed"}) })
}

// consumes appends an event, and waits until the cursor has passed it.
func (c *appCluster) consumes(ctx context.Context, event string) error {
	return c.passes(ctx, "double", "doubler", event)
}

func (c *appCluster) passes(ctx context.Context, route, consumer, event string) error {
	offset, err := c.call(ctx, route, event, 0, 0)
	if err != nil {
		return err
	}
	return eventually(ctx, func() error {
		d, err := c.api.Consumer(ctx, consumer)
		if err == nil && (len(d.Partitions) == 0 || d.Partitions[0].Offset <= uint64(offset)) {
			return fmt.Errorf("the consumer hasn't passed offset %d: %+v", offset, d)
		}
		return err
	})
}

// hasQueue reports whether the app runs internal/app/queues.go.
func (c *appCluster) hasQueue() bool {
	return slices.Contains(c.members[0].environment, "APP_QUEUE=1")
}

func writeQueued(ctx context.Context, c *appCluster, i item) error {
	if !c.hasQueue() {
		return nil
	}
	if log := (item{"queued", 1}); checkTopic(ctx, c, log) != nil {
		if err := writeTopic(ctx, c, log); err != nil {
			return err
		}
	}
	return errors.Join(c.passes(ctx, "enqueue", "doubling", i.key), addTo("counter")(ctx, c, i))
}

func checkQueued(ctx context.Context, c *appCluster, i item) error {
	if !c.hasQueue() || c.lacksAppData {
		return nil
	}
	return errors.Join(c.passes(ctx, "enqueue", "doubling", "unset"), readFrom("counter")(ctx, c, i))
}

func resizeQueued(ctx context.Context, c *appCluster, _ item) error {
	if !c.hasQueue() {
		return nil
	}
	return eventually(ctx, func() error { return resizeTracked(ctx, c, item{key: "queued"}) })
}

// hasKafkaGroups reports whether the app runs internal/app/kafka_groups.go.
func (c *appCluster) hasKafkaGroups() bool {
	return slices.Contains(c.members[0].environment, "APP_KAFKA_GROUPS=1")
}

func writeKafkaOffset(ctx context.Context, c *appCluster, i item) error {
	if !c.hasKafkaGroups() {
		return nil
	}
	return eventually(ctx, func() error { return addTo("commit")(ctx, c, i) })
}

func checkKafkaOffset(ctx context.Context, c *appCluster, i item) error {
	if !c.hasKafkaGroups() {
		return nil
	}
	return readFrom("committed")(ctx, c, i)
}

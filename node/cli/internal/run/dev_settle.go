package run

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// checkSettled returns an error that names what is missing until all nodes are alive, one leads, and the topic's partitions are led evenly
// with all replicas ready.
func (c *cluster) checkSettled(s *client.Status) error {
	replicas := min(3, c.options.nodes)
	leaders := 0
	led := map[uint64]int{}
	for _, n := range s.Nodes {
		if n.State != client.StateAlive {
			return fmt.Errorf("node %d is %s", n.ID, n.State)
		}
		if n.RaftRole == client.RoleUnknown {
			return fmt.Errorf("node %d does not answer", n.ID)
		}
		if n.RaftRole == client.RoleLeader {
			leaders++
		}
		led[n.ID] = 0
	}
	switch {
	case len(s.Nodes) != c.options.nodes:
		return fmt.Errorf("%d of %d nodes are known", len(s.Nodes), c.options.nodes)
	case s.Leader == 0 || leaders != 1:
		return fmt.Errorf("%d nodes lead", leaders)
	}
	if err := c.checkKinds(s); err != nil || c.options.topic == "" {
		return err
	}
	topic := topicIn(s, c.options.topic)
	if topic == nil {
		return fmt.Errorf("topic %s is not created", c.options.topic)
	}
	for _, p := range topic.Partitions {
		if p.Leader == 0 {
			return fmt.Errorf("partition %d has no leader", p.Partition)
		}
		if len(p.Replicas) != replicas || len(p.ISR) != replicas {
			return fmt.Errorf("partition %d has %d replicas of %d, %d ready", p.Partition, len(p.Replicas), replicas, len(p.ISR))
		}
		led[p.Leader]++
	}
	least, most := len(topic.Partitions), 0
	for _, n := range led {
		least, most = min(least, n), max(most, n)
	}
	if most-least > 1 {
		return fmt.Errorf("one node leads %d partitions, another %d", most, least)
	}
	return nil
}

func topicIn(s *client.Status, name string) *client.TopicStatus {
	for i := range s.Topics {
		if s.Topics[i].Name == name {
			return &s.Topics[i]
		}
	}
	return nil
}

// createTopic retries until the topic exists.
func (c *cluster) createTopic(ctx context.Context) error {
	if c.options.topic == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, devFormTimeout)
	defer cancel()
	for {
		_, err := c.client.CreateTopic(ctx, client.CreateTopic{
			Name: c.options.topic, Partitions: c.options.partitions, ReplicationFactor: uint32(min(3, c.options.nodes)),
		})
		switch {
		case err == nil, errors.Is(err, client.CodeAlreadyExists):
			return nil
		case errors.Is(err, client.CodeInvalid):
			return err
		}
		if stopped := c.wait(ctx, devPoll); stopped != nil {
			return fmt.Errorf("create topic %s: %w: %w%s", c.options.topic, stopped, err, c.hint())
		}
	}
}

// hint returns a line that says where the logs are.
func (c *cluster) hint() string {
	if c.options.verbose {
		return ""
	}
	if c.options.ephemeral {
		return "\nrun with -v to see the nodes' logs"
	}
	return "\nsee node.log in the directories below " + c.options.dataDir
}

// wait returns nil after d, and an error as soon as a node stops or ctx ends.
func (c *cluster) wait(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case err := <-c.failed:
		return stopReason(err)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// stopReason returns the error of a node that stopped, also if the node reports none.
func stopReason(err error) error {
	if err == nil {
		return errors.New("a node stopped")
	}
	return err
}

// printOnce prints the status once: at the deadline of ctx, or if it has none, as soon as the cluster has settled.
func (c *cluster) printOnce(ctx context.Context, a program) error {
	grace, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	deadline, timed := ctx.Deadline()
	if timed {
		var cancel context.CancelFunc
		grace, cancel = context.WithDeadline(grace, deadline.Add(devSettleGrace))
		defer cancel()
		// An interrupt before the deadline ends the wait.
		defer context.AfterFunc(ctx, func() {
			if errors.Is(ctx.Err(), context.Canceled) {
				cancel()
			}
		})()
	} else {
		grace = ctx
	}
	if err := c.createTopic(grace); err != nil {
		return err
	}
	if timed {
		if err := c.wait(ctx, time.Until(deadline)+devPoll); err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
	status, missing := c.waitSettled(grace)
	if status != nil {
		if err := a.Print(status, nil); err != nil {
			return err
		}
	}
	if missing != nil {
		return &client.Error{Code: client.CodeNotReady, Message: fmt.Sprintf("the cluster did not settle: %v%s", missing, c.hint()), Cause: missing}
	}
	c.checkData(grace)
	if !timed {
		if err := c.wait(ctx, 1<<62); !errors.Is(err, context.Canceled) {
			return err
		}
	}
	return nil
}

// waitSettled waits until the cluster has settled. It returns the last status, and an error if ctx ended before.
func (c *cluster) waitSettled(ctx context.Context) (*client.Status, error) {
	var last *client.Status
	hasTold := false
	for {
		status, err := c.client.Status(ctx)
		if !hasTold {
			hasTold = c.printConflict(status)
		}
		if err == nil {
			last = status
			if err = c.checkSettled(status); err == nil {
				return last, nil
			}
		}
		if stopped := c.wait(ctx, devPoll); stopped != nil {
			if ctx.Err() == nil {
				return last, stopped
			}
			return last, err
		}
	}
}

// checkAtEnd returns an error if the time of --exit-after is over and the cluster has not settled. An interrupted run is never an error.
func (c *cluster) checkAtEnd(ctx context.Context) error {
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), devSettleGrace)
	defer cancel()
	if _, missing := c.waitSettled(ctx); missing != nil {
		return &client.Error{Code: client.CodeNotReady, Message: fmt.Sprintf("the cluster did not settle: %v%s", missing, c.hint()), Cause: missing}
	}
	return nil
}

//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// These are the functions of the row of stateSorts for the transactions of logs. Each item commits 1 after an aborted record,
// and leaves a transaction open, which the next item aborts.

const transactedTopic = "tx-life"

// transacted is what the ledger must know.
type transacted struct {
	commits int64
	open    uint64 // 0 once a restore or a repair has lost it
}

// hasLogTransactions reports whether the app runs internal/app/log_transactions.go.
func (c *appCluster) hasLogTransactions() bool {
	return slices.Contains(c.members[0].environment, "APP_TRANSACTIONS=1")
}

func (c *appCluster) createTransacted(ctx context.Context, name string) error {
	topic := client.CreateTopic{Name: name, Partitions: 1, ReplicationFactor: uint32(c.replicas)}
	_, err := c.api.CreateTopicWith(ctx, topic, client.TopicOptions{Settings: &client.TopicSettings{"log.records": "true"}})
	return err
}

func writeLogTransactions(ctx context.Context, c *appCluster, _ item) error {
	if !c.hasLogTransactions() {
		return nil
	}
	if c.transacted.commits == 0 {
		if err := c.createTransacted(ctx, transactedTopic); err != nil {
			return err
		}
	}
	_, aborted := c.call(ctx, "tx-begin", transactedTopic, 0, 1000)
	_, begun := c.call(ctx, "tx-begin", transactedTopic, 0, 1)
	_, committed := c.call(ctx, "tx-commit", "", 0, 0)
	open, err := c.call(ctx, "tx-begin", transactedTopic, 0, 1_000_000)
	c.transacted = transacted{c.transacted.commits + 1, uint64(open)}
	return errors.Join(aborted, begun, committed, err)
}

func checkLogTransactions(ctx context.Context, c *appCluster, _ item) error {
	if !c.hasLogTransactions() || c.lacksAppData {
		return nil
	}
	return eventually(ctx, func() error {
		listed, err := c.api.TransactionalIDs(ctx, client.TransactionalIDOptions{})
		if err != nil {
			return err
		}
		var open uint64
		for _, id := range listed.IDs {
			open = id.Open.Number
		}
		if open != c.transacted.open {
			return fmt.Errorf("transaction %d is open, want %d", open, c.transacted.open)
		}
		return item{value: c.transacted.commits}.is(c.call(ctx, "tx-sum", transactedTopic, 0, 0))
	})
}

func resizeLogTransactions(ctx context.Context, c *appCluster, _ item) error {
	if !c.hasLogTransactions() {
		return nil
	}
	return eventually(ctx, func() error { return resizeTracked(ctx, c, item{key: transactedTopic}) })
}

// awaitSearch returns the output of "transactions lost", once that is complete.
func (c *appCluster) awaitSearch(m *member) string {
	c.t.Helper()
	var out []byte
	c.until("the ledger has searched the logs", patience, func(context.Context) (err error) {
		if out, err = c.try(m, "transactions", "lost"); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	return strings.Join(strings.Fields(string(out)), " ")
}

// discardOpenTransaction follows a restore or a repair. If that has included the ledger, it has lost the open transaction.
func (l *lifecycle) discardOpenTransaction(mustBeLost bool) {
	l.t.Helper()
	if strings.Contains(l.awaitSearch(l.members[0]), transactedTopic) || mustBeLost {
		l.endFinding(client.CauseRecordsHidden, "transactions", "discard", transactedTopic, "--confirm")
		l.transacted.open = 0
	}
}

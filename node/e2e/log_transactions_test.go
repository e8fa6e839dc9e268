//go:build long && unix

package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
)

const (
	logTransactionsPage = "operate/transactions.md"
	ledgerKind          = "rivven-transactions"
	// The manual's topics "orders" and "invoices" have these names in the app.
	sourceTopic, processedTopic = "tx-orders", "tx-invoices"
)

// ledgerOperator follows the manual. Each record is a power of two, so a sum says which of them are visible.
type ledgerOperator struct {
	*appCluster
	t       *testing.T
	asked   *member
	numbers []int64 // of all transactions so far
}

// TestOperatorLooksAfterTheLedger aborts a transaction, and then makes the ledger older than the logs in each way.
func TestOperatorLooksAfterTheLedger(t *testing.T) {
	t.Parallel()
	o := &ledgerOperator{appCluster: newAppCluster(t, 3), t: t}
	o.asked, o.flags = o.members[0], []string{"-partitions", "1"}
	for _, m := range o.members {
		m.environment = []string{"APP_TRANSACTIONS=1"}
	}
	o.start(o.members...)
	o.wait(o.asked, 3)
	for _, name := range []string{sourceTopic, processedTopic} {
		if err := o.createTransacted(t.Context(), name); err != nil {
			t.Fatal(err)
		}
	}

	number := o.begin(sourceTopic, 1)
	o.until("the transaction is listed", patience, func(context.Context) error {
		return contains(o.follow("transactions list"), fmt.Sprint("billing-7 ", number), sourceTopic)
	})
	o.route("tx-impatience", "", 1)
	o.awaitFinding(client.CauseReadersHeldBack, fmt.Sprint("transactions abort billing-7 --number ", number), sourceTopic)
	o.follow("transactions abort")
	o.commit(2)
	o.wait(o.asked, 3)
	o.healthy(o.asked)
	o.reads(2, 2)

	o.command(o.asked, "backup", "save", "first")
	o.commit(4)
	o.restore("first")
	o.awaitFinding(client.CauseRecordsHidden, sourceTopic, processedTopic)
	o.commit(8)
	o.reads(2, 2) // a reader that went on to the 8 would never get the 4
	o.decide(sourceTopic+" 0 2", processedTopic+" 0 1")
	o.reads(2+4+8, 2+8)

	o.command(o.asked, "kinds", "update", ledgerKind, "--replicas", "1")
	o.wait(o.asked, 3)
	o.command(o.asked, "backup", "save", "second")
	o.commit(16)
	o.reads(2+4+8+16, 2+8+16) // so a node remembers these transactions as committed
	o.repair("--backup=second")
	o.decide(sourceTopic+" 0 4", processedTopic+" 0 3")
	o.commit(32)
	o.reads(2+4+8+16+32, 2+8+32)

	o.repair("--empty")
	o.decide(sourceTopic+" 0 0", processedTopic+" 0 0")
	o.commit(64)
	o.reads(1+2+4+8+16+32+64, 64) // even the aborted record is revealed
	o.noPanics()
}

func contains(out string, texts ...string) error {
	words := strings.Join(strings.Fields(out), " ")
	for _, text := range texts {
		if !strings.Contains(words, text) {
			return fmt.Errorf("the output lacks %q:\n%s", text, out)
		}
	}
	return nil
}

// follow runs the command of the manual that begins with some words.
func (o *ledgerOperator) follow(words string) string {
	o.t.Helper()
	names := strings.NewReplacer("orders", sourceTopic, "invoices", processedTopic)
	for line := range strings.Lines(blockWith(o.t, logTransactionsPage, "rivven-node "+words).text) {
		if strings.HasPrefix(line, "rivven-node "+words) {
			out, err := o.try(o.asked, strings.Fields(names.Replace(line))[1:]...)
			if err != nil {
				o.t.Fatalf("%s: %v\n%s", line, err, out)
			}
			return string(out)
		}
	}
	o.t.Fatalf("the manual has no command %q", words)
	return ""
}

// route calls the app on the node that the operator asks.
func (o *ledgerOperator) route(name, key string, amount int64) int64 {
	o.t.Helper()
	answer, err := o.callFrom(o.t.Context(), o.asked.id-1, name, key, 0, amount)
	if err != nil {
		o.t.Fatal(err)
	}
	return answer
}

func (o *ledgerOperator) begin(topic string, amount int64) int64 {
	o.t.Helper()
	number := o.route("tx-begin", topic, amount)
	if slices.Contains(o.numbers, number) {
		o.t.Fatalf("the number %d is used twice", number)
	}
	o.numbers = append(o.numbers, number)
	return number
}

func (o *ledgerOperator) commit(amount int64) {
	o.t.Helper()
	for _, topic := range []string{sourceTopic, processedTopic} {
		o.begin(topic, amount)
		o.route("tx-commit", "", 0)
	}
}

// reads requires the same sums through every node.
func (o *ledgerOperator) reads(source, processed int64) {
	o.t.Helper()
	for i := range o.members {
		o.until("readers get the committed records", patience, func(ctx context.Context) error {
			return errors.Join(
				item{value: source}.is(o.callFrom(ctx, i, "tx-sum", sourceTopic, 0, 0)),
				item{value: processed}.is(o.callFrom(ctx, i, "tx-sum", processedTopic, 0, 0)))
		})
	}
}

func (o *ledgerOperator) awaitFinding(cause client.Cause, texts ...string) {
	o.t.Helper()
	o.until("the status reports "+string(cause), patience, func(context.Context) error {
		out, _ := o.try(o.asked, "status")
		return contains(string(out), append(texts, string(cause))...)
	})
}

// restore keeps all logs. They are offline until the other nodes have joined, so the search can't end before.
func (o *ledgerOperator) restore(file string) {
	o.t.Helper()
	for _, m := range o.members {
		m.kill()
		m.wipeExceptEvents()
	}
	out, err := o.try(o.asked, "backup", "restore", file, "--config", o.asked.config, "--without-logs", "*")
	if err := errors.Join(err, contains(string(out), "transactions lost")); err != nil {
		o.t.Fatal(err)
	}
	o.start(o.asked)
	o.awaitFinding(client.CauseLedgerSearching)
	out, _ = o.try(o.asked, "transactions", "reveal", sourceTopic, "--confirm")
	if err := contains(string(out), "still searching"); err != nil {
		o.t.Fatal(err)
	}
	o.start(o.members[1:]...)
	o.wait(o.asked, 3)
}

// repair loses the disk with the ledger's only replica.
func (o *ledgerOperator) repair(source string) {
	o.t.Helper()
	kind, err := o.api.Kind(o.t.Context(), ledgerKind)
	if err != nil {
		o.t.Fatal(err)
	}
	lost := o.members[kind.PartitionList[0].Voters[0]-1]
	o.asked = o.members[slices.IndexFunc(o.members, func(m *member) bool { return m != lost })]
	lost.kill()
	lost.wipe()
	o.awaitFinding(client.CauseUnknown, "the ledger of transactions can't be asked")
	o.until("the ledger is repaired", patience, func(context.Context) error {
		out, err := o.try(o.asked, "repair", "apply", "--lost", fmt.Sprint(lost.id), source, "--confirm-stopped")
		return errors.Join(err, contains(string(out), "transactions lost"))
	})
	o.start(lost)
	o.wait(o.asked, 3)
}

// decide needs no reader to have met the lost records.
func (o *ledgerOperator) decide(firstOffsets ...string) {
	o.t.Helper()
	o.awaitFinding(client.CauseRecordsHidden, sourceTopic, processedTopic)
	o.awaitSearch(o.asked)
	if err := contains(o.follow("transactions lost"), firstOffsets...); err != nil {
		o.t.Fatal(err)
	}
	o.follow("transactions reveal")
	o.follow("transactions discard")
	o.healthy(o.asked)
}

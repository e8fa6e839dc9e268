//go:build long

package cli_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestQueuesAreShownAndTheirDeadRecordsDecided(t *testing.T) {
	shop := shoptest.StartWithQueues(t)
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	shows := func(line string, exit int, texts ...string) (output string, isRight bool) {
		out, messages, got := run(t, strings.Fields(line)...)
		words := strings.Join(strings.Fields(out+messages), " ")
		isRight = got == exit
		for _, text := range texts {
			isRight = isRight && strings.Contains(words, text)
		}
		return out + messages, isRight
	}
	expect := func(line string, exit int, texts ...string) {
		t.Helper()
		if output, isRight := shows(line, exit, texts...); !isRight {
			t.Fatalf("%s: want exit %d and %q\n%s", line, exit, texts, output)
		}
	}
	expect("consumers list", 0, "UNFINISHED LOCKED DEAD OLDEST mailer orders 0 0 1 -", "packing 0 orders 2 0 1 ")
	expect("consumers describe mailer", 0, "0 running 3 0 0 1 -")
	expect("consumers describe packing", 0, "orders 0 1 2 0 1 ")
	expect("consumers dead mailer --values", 0, "orders 0 1 1 rejected <b>card 4711</b> poison")
	expect("consumers dead packing --values", 0, "orders 0 0 1 rejected - tea")
	expect("consumers dead nobody", cli.ExitNotFound, "nobody")
	expect("topics trim orders --all --dry-run", 0, `"mailer"`, `"packing"`)
	expect("topics delete orders", cli.ExitUsage, `"mailer" hasn't handled 1 event that this removes; it has 1 dead record`, `"packing"`,
		`catch up and use "rivven-node consumers retry" or "drop"`, "--accept-loss")
	expect("consumers delete mailer", cli.ExitNotFound, "kinds delete rivven-queue-mailer")
	expect("consumers delete nobody", cli.ExitNotFound, `no group "nobody"`)

	shop.Deploy(shoptest.QueueKinds()...) // both are reviewed at once
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	shop.Until("the status and the metrics have the dead records", func() bool {
		output, _ := shows("status", 0)
		metrics := metricsOf(t, shop)
		return strings.Contains(output, "dead records of queues: 2") &&
			strings.Contains(metrics, `rivven_queue_dead_records{kind="rivven-queue-mailer",queue="mailer"} 1`) &&
			strings.Contains(metrics, `rivven_queue_unfinished_records{kind="rivven-kafka-shares",queue="packing"} 2`)
	})

	expect("consumers drop mailer 0 2", cli.ExitNotFound, "none of these records is dead")
	expect("consumers drop mailer 0 x", cli.ExitUsage, "want a number")
	expect("consumers drop mailer 0 1 1 99", 0, "dropped 1 record", "no dead record at 1 of the 2 offsets")
	expect("consumers retry packing", 0, "retried 1 record")
	expect("consumers list", 0, "mailer orders 0 0 0 -", "packing 0 orders 3 0 0 ")
	expect("consumers reset packing --to end", 0, "orders 0 0 3")
	expect("consumers reset mailer 0 --to 2 --dry-run", 0, "0 3 2")
	expect("topics delete orders", 0, "is deleted")
	expect("consumers delete packing", 0, "deleted packing")
}

func TestManyDeadRecordsAreReadInRanges(t *testing.T) {
	shop := shoptest.StartWithQueues(t)
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	tea, poison := []byte("tea"), []byte("poison")
	events := slices.Concat(slices.Repeat([][]byte{poison, tea}, 200), slices.Repeat([][]byte{tea}, 100), [][]byte{poison})
	if _, err := topiclog.NewClient(shop.Node).Append(t.Context(), "orders", 0, events...); err != nil {
		t.Fatal(err)
	}
	shop.Until("the queue has finished", func() bool {
		d, err := shop.Admin.Consumer(t.Context(), "mailer")
		return err == nil && d.Queue.Dead == 202 && d.Lag == 0
	})
	if out, messages, _ := run(t, "consumers", "dead", "mailer", "--values"); strings.Count(out, "poison") != 202 {
		t.Errorf("want 202 values:\n%s%s", out, messages)
	}
	shop.Until("the node has counted two reads", func() bool {
		return strings.Contains(metricsOf(t, shop), `/records/read",status="200"} 2`+"\n")
	})

	run(t, "consumers", "delete", "packing")
	_, messages, _ := run(t, "topics", "delete", "orders")
	if !strings.Contains(messages, "consumers retry") || strings.Contains(messages, "catch up") {
		t.Errorf("waiting doesn't help if all unhandled records are dead:\n%s", messages)
	}
}

//go:build long

package kafkagroups_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func playWithLedger(t *testing.T, script func(*testkit.World, ledger.Client)) {
	t.Helper()
	testkit.Run(t, testkit.Scenario{
		Kinds: kafkagroups.CheckedKinds(t), For: time.Millisecond,
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.Profile, cfg.Logs.Topics = "", "*" }, // only nodes with logs run the ledger
		Setup: func(w *testkit.World) {
			w.RunFor(15 * time.Second)
			script(w, topiclog.LedgerOf(w.Node(1).System()))
		},
	})
}

// A consumer that comes back after a restore must not have passed a transaction that the restored ledger has lost.
func TestBackupSavesOffsetsBeforeTheLedger(t *testing.T) {
	const consumers = 16
	position := func(p int, offset int64) []byte { return fmt.Appendf(nil, "<position %02d %06d>", p, offset) }
	playWithLedger(t, func(w *testkit.World, book ledger.Client) {
		isSaved := false
		for p := range consumers {
			id := fmt.Sprint("writer-", p)
			started, err := book.Init(context.Background(), &ledger.Init{Id: id, TimeoutMs: 60_000})
			w.Require("the producer starts", err == nil, "%v", err)
			w.Go("producer and consumer", func(ctx context.Context) {
				for offset := int64(1); !isSaved && ctx.Err() == nil; offset++ {
					_, _ = book.Join(ctx, &ledger.Join{Id: id, Identity: started.Identity, MayAdd: true, Topics: []string{"orders"}}) // or End fails
					if _, err := book.End(ctx, &ledger.End{Id: id, Identity: started.Identity, Commit: true, Position: position(p, offset)}); err == nil {
						_ = via(w, 1).Commit(ctx, "billing", outsider, offsetsAt(int32(p), offset))
					}
				}
			})
		}
		w.RunFor(time.Second)
		w.Net().Degrade(2, 20*time.Millisecond, 0) // so commits happen between the steps of its backups
		for range 3 {
			groups, others := save(w)
			if w.Failure() != nil {
				break
			}
			var accounts []byte
			for _, account := range others[0].Items("0", "accounts") {
				accounts = append(accounts, account...)
			}
			p := 0
			for _, encoded := range groups.Items("billing", "offsets") {
				_, rest, _ := bytes.Cut(accounts, fmt.Appendf(nil, "<position %02d ", p))
				stored, committed := &groupspb.StoredOffset{}, int64(0)
				_, err := fmt.Sscanf(string(rest), "%d>", &committed)
				err = errors.Join(err, proto.Unmarshal(encoded, stored))
				w.Require("an offset is not newer than the ledger", err == nil && stored.Offset <= committed, "offset %d, but %d commits: %v", stored.Offset, committed, err)
				p++
			}
			w.Require("the backup has the offsets", p == consumers, "%d", p)
		}
		isSaved = true
	})
}

// marksOf describes the groups with their marks, without the times that differ from run to run.
func marksOf(t *testing.T, s durable.State) (text string) {
	t.Helper()
	for _, name := range []string{"billing", "deleted"} {
		g := &groupspb.Group{}
		if err := proto.Unmarshal(s.Get(name), g); err != nil {
			t.Fatal(err)
		}
		text += fmt.Sprintln(name, g.Format, g.Phase, s.RemindersOf(name))
		for item, encoded := range s.Items(name, "marks") {
			mark := &groupspb.Mark{}
			if err := proto.Unmarshal(encoded, mark); err != nil {
				t.Fatal(err)
			}
			text += fmt.Sprintf("marks %q %t\n", item, mark.RenewedMs > 0)
		}
		for item, value := range s.Items(name, "offsets") {
			o := &groupspb.StoredOffset{}
			if err := proto.Unmarshal(value, o); err != nil {
				t.Fatal(err)
			}
			text += fmt.Sprintf("offsets %q %s %d\n", item, o.TopicId, o.Offset)
			if o.Order != nil {
				text += fmt.Sprintf("order %d %t\n", o.Order.PlainCommits, o.Order.Sent > 0)
			}
		}
	}
	return text
}

// The golden files are snapshots in format 2, with a marked group and the mark of a deleted one. That of feature level 13
// has the order of an offset. They are never rewritten.
func TestGoldenMarkedGroupOpens(t *testing.T) {
	const want = `billing 2 PHASE_EMPTY 1
marks "transactions" true
offsets "orders 0000000003" 1d 42
order 1 true
deleted 0 PHASE_EMPTY 1
marks "transactions" true
`
	playWithLedger(t, func(w *testkit.World, book ledger.Client) {
		must := func(err error) { w.Require("the request succeeds", err == nil, "%v", err) }
		ctx := context.Background()
		started, err := book.Init(ctx, &ledger.Init{Id: "shop", TimeoutMs: 60_000})
		must(err)
		tx := kafkagroups.Transaction{ID: "shop", Producer: started.GetIdentity(), MayAdd: true}
		must(via(w, 1).CommitInTransaction(ctx, "billing", outsider, tx, offsetsAt(3, 42)))
		must(via(w, 1).CommitInTransaction(ctx, "deleted", outsider, tx, offsetsAt(3, 42)))
		_, err = book.End(ctx, &ledger.End{Id: tx.ID, Identity: tx.Producer, Commit: true})
		must(err)
		must(via(w, 1).Delete(ctx, "deleted"))
		written, _ := save(w)
		if got := marksOf(t, written); got != want {
			t.Errorf("this version writes:\n%s", got)
		}
	})
	for name, want := range map[string]string{"marks": strings.Replace(want, "order 1 true\n", "", 1), "orders": want} {
		snapshot, err := os.ReadFile("testdata/format-2-" + name + ".snapshot")
		if err != nil {
			t.Fatal(err)
		}
		golden, err := durable.ReadState(bytes.NewReader(snapshot))
		if err != nil {
			t.Fatal(err)
		}
		if got := marksOf(t, golden); got != want {
			t.Errorf("the golden data with %s has:\n%s", name, got)
		}
	}
}

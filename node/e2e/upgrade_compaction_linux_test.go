//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A release without compaction would pass over the cleaner's events, and lose the keys in them without a word.
func TestUpgradeKeepsCompactedLogsFromOldNodes(t *testing.T) {
	t.Parallel()
	needKcat(t)
	stock := newStockKafka(t, 3)
	k, first := kafkaHost{stock, stock.address}, stock.members[0]
	ours, old := k.programs, programs{node: releases[slices.IndexFunc(releases, release.hasKafka)].build(t).node}
	k.programs = old
	k.startAndWait(k.members...)
	k.programs = ours
	create := []string{"topics", "create", recordedKafkaTopic, "--partitions", "1", "--set", "log.compact=true", "--set", "log.backup=true"}
	for _, next := range k.members {
		for _, m := range k.members {
			out, err := k.try(m, create...)
			refusal := createThroughKafka(t.Context(), k.client().Broker(m.id), recordedKafkaTopic, 1, "cleanup.policy=compact")
			if err == nil || !strings.Contains(string(out), "log.compact") || !errors.Is(refusal, kerr.InvalidConfig) {
				t.Fatalf("before node %d is upgraded, node %d says %q, and to Kafka's clients: %v", next.id, m.id, out, refusal)
			}
		}
		k.stop(next)
		k.startAndWait(next)
	}
	k.command(first, create...)
	k.feed(k.brokers, recordedKafkaTopic, 100, func(i int) string { return fmt.Sprint(i%2, ":", i) })
	k.clean(recordedKafkaTopic)
	topic, err := k.api.Topic(t.Context(), recordedKafkaTopic)
	k.must(err)
	backup := filepath.Join(t.TempDir(), "backup")
	k.command(first, "backup", "save", backup)

	k.programs = old
	for _, isAdopted := range []bool{false, true} { // without the metadata, only the log's own files can say what they are
		for _, m := range k.members {
			m.kill()
			m.log = &output{}
			if isAdopted {
				m.wipeExceptEvents()
			}
		}
		k.start(k.members...)
		if isAdopted {
			k.ready(k.members...)
		}
		k.until("the release refuses the log", patience/4, func(context.Context) error {
			if isAdopted {
				k.try(first, "topics", "create", recordedKafkaTopic, "--partitions", "1", "--adopt", topic.ID)
			}
			refusals := first.log.lines(topic.ID, "run the newer version")
			if len(refusals) == 0 {
				return fmt.Errorf("it logs %s", first.log.tail(3000))
			}
			t.Log(refusals[0])
			return nil
		})
	}

	k.wipeAll()
	if out, err := k.try(first, "backup", "restore", backup, "--config", first.config); err == nil || !strings.Contains(string(out), "newer format") {
		t.Fatalf("the release doesn't refuse the backup: %s", out)
	}
	k.programs = ours
	k.restoreAll(backup)
	k.awaitRecords(recordedKafkaTopic, "%o %k %s", func(got []string) error {
		if !slices.Equal(got, []string{"98 0 98", "99 1 99"}) {
			return fmt.Errorf("the restored log has %q", got)
		}
		return nil
	})
}

// Old and new leaders take turns at cleaning one log, and each has to go on with the other's base.
func TestUpgradeKeepsCleaningCompactedLogs(t *testing.T) {
	t.Parallel()
	needKcat(t)
	const keys = 2000 // enough for several carriers, and for checkpoints
	stock := newStockKafka(t, 3)
	k, first := kafkaHost{stock, stock.address}, stock.members[0]
	ours := k.programs
	k.programs = programs{node: releases[slices.IndexFunc(releases, func(r release) bool { return r.level == 11 })].build(t).node}
	k.startAndWait(k.members...)
	k.programs = ours
	k.command(first, "topics", "create", "table", "--partitions", "1", "--set", "log.compact=true", "--set", "log.compact.max_lag=1s")

	padding, want, round := strings.Repeat("x", 1000), map[int]int{}, 0
	write := func(count int) {
		round++
		k.feed(k.brokers, "table", count, func(i int) string {
			want[i] = round
			return fmt.Sprint(i, ":", round, padding)
		})
	}
	awaitClean := func() {
		k.awaitRecords("table", "%k %s", func(lines []string) error {
			for _, line := range lines {
				var key, got int
				if fmt.Sscanf(line, "%d %d", &key, &got); got != want[key] {
					return fmt.Errorf("key %d has a value from round %d, want %d", key, got, want[key])
				}
			}
			if len(lines) != keys {
				return fmt.Errorf("%d records, want %d", len(lines), keys)
			}
			return nil
		})
	}
	cleanOnEachNode := func() {
		for _, m := range k.members {
			k.until("the node leads", patience, func(context.Context) error {
				_, err := k.try(first, "topics", "elect", "table", "0", "--node", fmt.Sprint(m.id))
				return err
			})
			write(keys / (round + 1)) // so each round leaves some values that only carriers have
			awaitClean()
		}
	}
	write(keys)
	write(keys / 2)
	awaitClean()
	for _, next := range k.members {
		if out, err := k.try(first, "topics", "update", "table", "--set", "log.compact.delete=true"); err == nil {
			t.Fatalf("before node %d is upgraded, the topic takes the new setting: %s", next.id, out)
		}
		k.stop(next)
		k.startAndWait(next)
		cleanOnEachNode()
	}
	k.command(first, "topics", "update", "table", "--set", "log.compact.delete=true", "--set", "log.max_age=1s")
	k.awaitRecords("table", "%k", func(lines []string) error {
		if len(lines) > 0 {
			return fmt.Errorf("%d records haven't expired", len(lines))
		}
		return nil
	})
	k.noPanics()
}

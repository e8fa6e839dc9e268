package kafkasuite

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

func TestAReaderNoticesEachWrongRecord(t *testing.T) {
	stored := func(content place, offset int64) *kgo.Record {
		r := keyed.record(content)
		r.Partition = 1
		r.Offset = offset
		return r
	}
	changed := func(change func(*kgo.Record)) *kgo.Record {
		r := stored(place{1, 7}, 7)
		change(r)
		return r
	}
	next := []int64{0, 7}
	for name, r := range map[string]*kgo.Record{
		"after a gap":          stored(place{1, 8}, 8),
		"read twice":           stored(place{1, 6}, 6),
		"stored twice":         stored(place{1, 6}, 7),
		"of another partition": stored(place{0, 7}, 7),
		"with a changed bit":   changed(func(r *kgo.Record) { r.Value[len(r.Value)-1] ^= 1 }),
		"without its key":      changed(func(r *kgo.Record) { r.Key = nil }),
		"without its value":    changed(func(r *kgo.Record) { r.Value = nil }),
	} {
		if keyed.checkNext(r, next) == nil {
			t.Errorf("a record %s passes", name)
		}
	}
	if err := keyed.checkNext(stored(place{1, 7}, 7), next); err != nil || next[1] != 8 {
		t.Errorf("the right record leads to offset %d: %v", next[1], err)
	}
}

func TestAReaderOfTransactionsNoticesEachWrongRecord(t *testing.T) {
	for _, c := range []struct {
		next, got             int64
		skipsAborted, isRight bool
	}{
		{next: 5, got: 6, skipsAborted: true, isRight: true},
		{next: 5, got: 5, isRight: true},
		{next: 5, got: 5, skipsAborted: true},
		{next: 5, got: 6},
		{next: 6, got: 7, skipsAborted: true},
		{next: 7, got: 6, skipsAborted: true},
	} {
		err := committedBacklog.checkTransaction(committedBacklog.record(place{0, c.got}), []int64{c.next}, c.skipsAborted)
		if (err == nil) != c.isRight {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestOurNodesGoThroughEachSortOfCase(t *testing.T) {
	samples := measureOnce(t, rivven, "one", "large", "backlog/bytes", "backlog/tls", "groups", "keyed", "sparse/30",
		"transactions/1/tuned", "transactions/16", "transactions/read", "transactions/read/ratio", "ledger/rate",
		"crowd/form/classic", "crowd/idle/consumer", "metadata/answer", "metadata/create", "starved/consumer",
		"queue/backlog", "queue/single", "kill", "cut")
	if ratio := samples["backlog/bytes"].Value; ratio < 0.95 || ratio > 1.05 {
		t.Errorf("a consumer gets %.2f bytes for each that was sent", ratio)
	}
	if s := samples["keyed"]; s.P50 <= 0 || s.P99 < s.P50 {
		t.Errorf("keyed records take %v and %v", s.P50, s.P99)
	}
}

func TestKafkaServesWithAndWithoutTLS(t *testing.T) {
	if peers, isInstalled := kafkaSystems(); !isInstalled {
		if os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
			t.Fatal(peers[0].Settings)
		}
		t.Skip(peers[0].Settings)
	}
	measureOnce(t, syncingKafka, "one", "backlog/tls")
}

func TestAServerThatEndsIsReportedWithItsOutput(t *testing.T) {
	b := &bench{node: "echo"}
	defer b.close()
	_, err := b.measure(t.Context(), runner.Round{System: rivven}, setup{workload: oneCaller}, oneCaller.round())
	if err == nil || !strings.Contains(err.Error(), "run --config") {
		t.Errorf("got %v", err)
	}
}

// measureOnce takes one short round of each case, in the given order.
func measureOnce(t *testing.T, system string, names ...string) map[string]runner.Sample {
	if testing.Short() {
		t.Skip("real processes: skipped with -short")
	}
	b := &bench{warmUp: time.Millisecond}
	defer b.close()
	cases := map[string]runner.Case{}
	for _, c := range b.cases([]string{system}) {
		cases[c.Name] = c
	}
	hasClocks := processorTime([]int{os.Getpid()}) > 0
	samples := map[string]runner.Sample{}
	for _, name := range names {
		s, err := cases[name].Measure[system](t.Context(), runner.Round{System: system, For: 20 * time.Millisecond, Quick: true})
		if err != nil || s.Value <= 0 {
			t.Fatalf("%s: %+v, %v", name, s, err)
		}
		if hasClocks && cases[name].Per != "" && (s.ServerCPU <= 0 || s.CPU <= s.ServerCPU || s.Memory.OwnMB <= 0) {
			t.Errorf("%s lacks processor time or memory: %+v", name, s)
		}
		samples[name] = s
	}
	return samples
}

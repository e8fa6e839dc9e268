package manual

import (
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

func TestRewriteReplacesOnlyTheMeasuredBlocks(t *testing.T) {
	small := []table{{"raft", "raft --quick", []column{ours, etcd}, []line{{name: "propose", title: "rate", bar: "Raft"}, {name: "failover", title: "time"}}}}
	rows := []runner.Row{
		{Case: "propose", System: "rivven", Value: 1234567, Unit: "1/s"},
		{Case: "failover", System: "rivven", Value: 55.55555, Unit: "ms"},
		{Case: "propose", System: "etcd", Value: 500000, Unit: "1/s"},
	}
	const page = "first\n<!-- measured: machine -->\n<!-- end -->\n<!-- measured: chart -->\n<!-- end -->\n<!-- measured: raft -->\noutdated\n<!-- end -->\nlast"
	got, err := rewrite(page, small, map[string][]runner.Row{"raft": rows}, "small")
	if err != nil || strings.Contains(got, "outdated") {
		t.Fatalf("%v:\n%s", err, got)
	}
	for _, want := range []string{"first\n", "was small.", "bar [2.5]", "| rate | `propose` | 1,230,000/s | 500,000/s (2.5) |", "| 55.6 ms |  |", "\nlast"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in:\n%s", want, got)
		}
	}
	small = append(small, table{"keyed", "topic", []column{ours, jetStream}, []line{{name: "keyed", bar: "keys", syncs: "syncs"}}})
	keyed := []runner.Row{{Case: "keyed", System: "rivven", Value: 3, Syncs: 250}, {Case: "keyed", System: "nats", Value: 2}}
	got, err = rewrite(got+"<!-- measured: keyed -->\n<!-- end -->", small, map[string][]runner.Row{"keyed": keyed}, "large")
	for _, want := range []string{"was small.", "bar [2.5, 1.5]", "1,230,000/s", "| syncs |  | 250 |  |"} {
		if !strings.Contains(got, want) {
			t.Errorf("after measuring only one table, %q is missing in:\n%s\nerror %v", want, got, err)
		}
	}
	if _, err := rewrite(page, small, map[string][]runner.Row{"raft": rows[:2]}, ""); err == nil {
		t.Error("a table without its peer was written")
	}
}

func TestThePageHasAPlaceForEachTable(t *testing.T) {
	page, err := os.ReadFile("../../../docs/performance.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range tables {
		if !strings.Contains(string(page), "<!-- measured: "+table.name+" -->\n") {
			t.Errorf("no place for %s", table.name)
		}
	}
	if kept := chart(tables, nil, barsOf(string(page))); !strings.Contains(string(page), kept) {
		t.Errorf("a run that measures nothing would change the chart to:\n%s", kept)
	}
}

func TestTheChartComparesWithThePeersThatALineNames(t *testing.T) {
	got := barsOf(chart(tables, map[string][]runner.Row{"kafka-rates": {
		{Case: "one", System: "rivven", Value: 6},
		{Case: "one", System: "kafka-sync", Value: 3},
		{Case: "one", System: "kafka", Value: 12},
	}}, nil))
	want := map[string]float64{"one caller, Kafka with syncs": 2, "one caller, Kafka's defaults": 0.5}
	if !maps.Equal(got, want) {
		t.Errorf("got the bars %v, want %v", got, want)
	}
}

func TestATableShowsItsFlagsAndWhatTheServersHaveUsed(t *testing.T) {
	keep := t.TempDir()
	page := keep + "/page.md"
	rows := `{"case":"large","system":"rivven","value":900,"unit":"1/s","server_cpu_us":1234,"memory_mb":56.78}
{"case":"large","system":"kafka-sync","value":600,"unit":"1/s","server_cpu_us":2000,"memory_mb":1200}
{"case":"large","system":"rivven-tcp","value":1200,"unit":"1/s","server_cpu_us":800,"memory_mb":60}
{"case":"large","system":"before","value":777,"unit":"1/s"}
{"case":"compressed","system":"kafka","value":9000,"unit":"ms"}
`
	os.WriteFile(keep+"/kafka-rates.json", []byte(rows), 0o600)
	os.WriteFile(page, []byte("<!-- measured: chart -->\n<!-- end -->\n<!-- measured: kafka-rates -->\n<!-- end -->\n"), 0o600)
	if err := Main(t.Context(), []string{"--page", page, "--keep", keep, "--only", "kafka-rates", "--flags", "--for 1s"}, t.Output()); err != nil {
		t.Fatal(err)
	}
	got, _ := os.ReadFile(page)
	for _, want := range []string{"| `kafka --warm-up 4m --for 1s` |", "| `large` | 900/s | 1,200/s | 600/s (1.5; 2) |  |", "\n| `large` | 1.2 ms, 57 MB | 0.8 ms, 60 MB | 2 ms, 1,200 MB |  |\n\n"} {
		if !strings.Contains(string(got), want) {
			t.Errorf("%q is missing in:\n%s", want, got)
		}
	}
}

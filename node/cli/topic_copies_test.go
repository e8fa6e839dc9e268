//go:build long

package cli_test

import (
	"fmt"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/strictjson"
)

// records returns all records of a topic, the oldest first.
func (u recordsUser) records(topic string) (all []client.Record) {
	u.t.Helper()
	lines, _ := u.run("read "+topic+" --from oldest -o json", "", 0)
	for line := range strings.Lines(lines) {
		var r client.Record
		if err := strictjson.Decode("a record", []byte(line), &r); err != nil {
			u.t.Fatal(err)
		}
		all = append(all, r)
	}
	return all
}

// values returns what compaction would leave of a topic, by partition and key.
func (u recordsUser) values(topic string) map[string]string {
	values := map[string]string{}
	for _, r := range u.records(topic) {
		place := fmt.Sprintf("%d/%s", r.Partition, r.KeyBytes())
		values[place] = string(r.ValueBytes())
		if r.Tombstone {
			delete(values, place)
		}
	}
	return values
}

// Another producer has spread the keys with a hash of its own.
func testWritesFindTheirKeys(u recordsUser) {
	const keys, partitions = 30, 6
	u.run("create foreign --partitions 6 --replication-factor 1 --set log.compact=true", "", 0)
	var updates strings.Builder
	for key := range keys {
		u.run(fmt.Sprintf("write foreign old --key k%d --partition %d", key, key%partitions), "", 0)
		fmt.Fprintf(&updates, "k%d:new\n", key)
	}
	u.run("write foreign old --key k0 --partition 1", "", 0)

	u.run("write foreign --key-separator :", updates.String(), 0)
	values := u.values("foreign")
	for place, value := range values {
		if value != "new" || len(values) != keys+1 {
			u.t.Fatalf("after the update, %s is %q, and there are %d values, want %d", place, value, len(values), keys+1)
		}
	}
	if out, _ := u.run("write foreign --tombstone --key k0", "", 0); strings.Count(out, "stored in partition") != 2 {
		u.t.Errorf("the deletion of a key that two partitions store prints %q", out)
	}
	for key := 1; key < keys; key++ {
		u.run(fmt.Sprint("write foreign --tombstone --key k", key), "", 0)
	}
	if left := u.values("foreign"); len(left) > 0 {
		u.t.Errorf("%d deleted keys have a value: %v", len(left), left)
	}
}

func testPipeCopiesAllRecordsInOrder(u recordsUser) {
	for _, name := range []string{"source", "target", "reversed"} {
		u.run("create "+name+" --partitions 3 --replication-factor 1", "", 0)
	}
	var lines, matches strings.Builder
	for i := range 100 {
		fmt.Fprintf(&lines, "k%d:%d\n", i%7, i)
		if i%7 == 0 {
			fmt.Fprintln(&matches, i)
		}
	}
	u.run("write source --key-separator :", lines.String(), 0)
	exported, _ := u.run("read source -o json", "", 0)
	u.run("write target --json", exported, 0)
	if count, got, want := len(u.records("target")), u.values("target"), u.values("source"); count != 100 || fmt.Sprint(got) != fmt.Sprint(want) {
		u.t.Errorf("the copy has %d records, and ends with %v, want 100 and %v", count, got, want)
	}
	u.prints("read source --search k0 --in key --values", matches.String())

	newest, _ := u.run("read source --limit 20 -o json", "", 0)
	if _, faults := u.run("write reversed --json", newest, cli.ExitUsage); !strings.Contains(faults, "--from oldest") {
		u.t.Errorf("records that go backwards are refused with %q", faults)
	}
	u.run("write reversed --json", `{"partition":0,"offset":9,"value":"read"}`+"\n"+`{"value":"typed"}`, 0)
}

func testFilesAsPeopleSaveThem(u recordsUser) {
	for i, c := range []struct{ flags, input string }{
		{"--key-separator :", "\ufeffk:é\n"},
		{"--key-separator :", "\xff\xfek\x00:\x00\xe9\x00\r\x00\n\x00"},
		{"--key-separator :", "\nk:é\r\n \r\n\n"},
		{"--json", "\ufeff" + `{"key":"k","value":"é"}` + "\n\n"},
		{"--key k", "\ufeffé\n"},
	} {
		topic := fmt.Sprint("saved", i)
		u.run("create "+topic+" --replication-factor 1", "", 0)
		u.run("write "+topic+" "+c.flags, c.input, 0)
		if got := u.records(topic); len(got) != 1 || string(got[0].KeyBytes()) != "k" || string(got[0].ValueBytes()) != "é" {
			u.t.Errorf("%q with %s gives %q", c.input, c.flags, u.values(topic))
		}
	}
}

func testWritesRespectTheTopicsLimit(u recordsUser) {
	u.run("create small --replication-factor 1 --set max.message.bytes=1000", "", 0)
	if _, faults := u.run("write small --whole", strings.Repeat("x", 1000), cli.ExitUsage); !strings.Contains(faults, "max.message.bytes") {
		u.t.Errorf("a large record is refused with %q", faults)
	}
	u.run("write small", strings.Repeat(strings.Repeat("x", 900)+"\n", 5), 0)
	if count := len(u.records("small")); count != 5 {
		u.t.Errorf("the topic has %d records, want the 5 that fit", count)
	}
}

func testReadThatLacksRecordsFails(u recordsUser) {
	u.run("create trimmed --replication-factor 1", "", 0)
	u.run("write trimmed first", "", 0)
	u.run("write trimmed second", "", 0)
	u.run("trim trimmed 0 --offset 1", "", 0)
	if out, faults := u.run("read trimmed --offset 0 --values", "", cli.ExitFailure); out != "second\n" || !strings.Contains(faults, "lacks") {
		u.t.Errorf("a read of a removed offset prints %q and %q", out, faults)
	}
	u.prints("read trimmed --values", "second\n")
}

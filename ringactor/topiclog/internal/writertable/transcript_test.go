package writertable

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// TestTranscripts runs the files in testdata. A line is a command with its numbers, and after "->" the expected result.
// All batches have one event, and belong to one epoch. Each transcript also runs with a table that is encoded and
// decoded after every line.
func TestTranscripts(t *testing.T) {
	names, _ := filepath.Glob("testdata/*.txt")
	if len(names) == 0 {
		t.Fatal("there are no transcripts")
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, reloads := range []bool{false, true} {
			table := New()
			for i, line := range strings.Split(string(text), "\n") {
				command, want, _ := strings.Cut(line, "->")
				words := strings.Fields(command)
				if len(words) == 0 || words[0] == "#" {
					continue
				}
				if got := run(t, table, words); got != strings.TrimSpace(want) {
					t.Errorf("%s:%d: %s: the transcript differs, got %q", name, i+1, line, got)
				}
				if reloads {
					table = reload(t, table)
				}
			}
		}
	}
}

func reload(t *testing.T, table *Table) *Table {
	next, err := Decode(table.Encode())
	if err != nil {
		t.Fatal(err)
	}
	next.SetStart(table.window.start, table.window.removedSince)
	next.SetLimit(table.limit)
	return next
}

func at(offset uint64) topic.Position { return topic.Position{Epoch: min(offset, 1), Offset: offset} }

func add(table *Table, writer, sequence uint64, size int) {
	table.Add(writer, Stamp{sequence, topic.Position{Epoch: 1, Offset: table.Through().Offset}, 1}, size)
}

func run(t *testing.T, table *Table, words []string) string {
	arg := map[string]uint64{"times": 1}
	for _, word := range words[1:] {
		key, value, _ := strings.Cut(word, "=")
		number, err := strconv.ParseUint(value, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		arg[key] = number
	}
	switch words[0] {
	case "append":
		for i := range arg["times"] {
			add(table, arg["writer"], arg["sequence"]+i, int(arg["KiB"])<<10)
		}
	case "activities":
		for i := range arg["times"] {
			add(table, arg["from"]+i, 0, int(arg["KiB"])<<10)
		}
	case "miss":
		table.SkipTo(at(table.Through().Offset + arg["events"]))
	case "truncate":
		table.Rewind(at(arg["to"]))
	case "trim":
		table.SetStart(at(arg["to"]), at(arg["stamps-since"]))
	case "limit":
		table.SetLimit(Count{int(arg["lasting"]), int(arg["single"])})
	case "count":
		return fmt.Sprintf("%d lasting, %d single", table.Count().Lasting, table.Count().Single)
	case "last":
		if sequence, known := table.Last(arg["writer"]); known {
			return fmt.Sprint(sequence)
		}
		return "unknown"
	case "find", "find-unstamped":
		floor, hasFloor := arg["floor"]
		rises := words[0] == "find"
		verdict, s := table.Find(Question{arg["writer"], arg["sequence"], rises, hasFloor, at(floor), !rises})
		return [...]string{"unsure", "overtaken", fmt.Sprint("stored at ", s.At.Offset), "absent", "stranger"}[verdict]
	default:
		t.Fatalf("unknown command %q", words[0])
	}
	return ""
}

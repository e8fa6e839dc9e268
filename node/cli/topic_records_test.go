//go:build long

package cli_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// recordsUser runs "topics" against a node whose port for Kafka's clients is off.
type recordsUser struct {
	t    *testing.T
	shop *shoptest.Shop
}

func (u recordsUser) args(line string) []string {
	return append(strings.Fields("topics "+line), "--server", u.shop.AdminAddress())
}

// run returns the standard output and the standard error of a command that must have an exit code.
func (u recordsUser) run(line, input string, exit int) (stdout, stderr string) {
	u.t.Helper()
	path := filepath.Join(u.t.TempDir(), "input")
	if err := os.WriteFile(path, []byte(input), 0o600); err != nil {
		u.t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		u.t.Fatal(err)
	}
	defer file.Close()
	defer func(stdin *os.File) { os.Stdin = stdin }(os.Stdin)
	os.Stdin = file
	out, faults := newTranscript(), newTranscript()
	if got := (cli.App{}).Run(u.t.Context(), u.args(line), out, faults); got != exit {
		u.t.Fatalf("%s: exit %d, want %d\n%.2000s%s", line, got, exit, out, faults)
	}
	return out.String(), faults.String()
}

func (u recordsUser) prints(line, want string) {
	u.t.Helper()
	if got, _ := u.run(line, "", 0); got != want {
		u.t.Errorf("%s prints %.500q, want %.500q", line, got, want)
	}
}

func TestCommandsForRecords(t *testing.T) {
	shop := shoptest.StartWithRecords(t)
	for name, test := range map[string]func(recordsUser){
		"read": testReadCommand, "write": testWriteCommand, "bound": testBoundOfSearch, "follow": testFollowCommand,
		"transactions": testValuesWaitForTransactions, "keys": testWritesFindTheirKeys, "pipe": testPipeCopiesAllRecordsInOrder,
		"files": testFilesAsPeopleSaveThem, "limit": testWritesRespectTheTopicsLimit, "gaps": testReadThatLacksRecordsFails,
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
			test(recordsUser{t, shop})
		})
	}
}

func testReadCommand(u recordsUser) {
	u.t.Setenv("RIVVEN_TOKEN", shoptest.ConsumerToken)
	out, _ := u.run("read orders", "", 0)
	for _, want := range []string{
		"1/8 [lost transaction]  lost", "1/7 [open transaction]", "1/6 [aborted transaction]", "1/5  committed  payment\n",
		"1/4 [tombstone]  tea  -\n", "1/3 [cut, value of 117", `1/2  -  \u0000\xff\xfeAvro\u000a` + "\n",
		`<b>no</b>\u001b[2J\u202e`, shoptest.OddOrder + "\n    trace: 4711\n",
	} {
		if !strings.Contains(out, want) || strings.ContainsAny(out, "\x1b\u202e\x00") || strings.Contains(out, "needle") {
			u.t.Errorf("want %q, no control character and no whole value in:\n%s", want, out)
		}
	}
	u.prints("read orders --search NEEDLE --in value --values", shoptest.LargeValue+"\n")
	u.prints("read orders --partition 1 --offset 2 --limit 1 --values", "\x00\xff\xfeAvro\n\n")
	u.prints("read orders --from 1h --limit 1 --values", shoptest.OddOrder+"\n")
	u.prints("read orders --search TEA --exact", "")
	if out, faults := u.run("read orders --from newest --search payment --values", "", 0); out != "payment\n" || !strings.Contains(faults, "3 records") {
		u.t.Errorf("--values prints %q and %q, want only the committed record", out, faults)
	}
	_, hint := u.run("read orders --from oldest --limit 5", "", 0)
	_, cursor, _ := strings.Cut(hint, "add ")
	u.prints("read orders --from oldest --limit 1 --values "+cursor, "payment\n")
	u.run("read prices", "", cli.ExitUnauthorized)
	u.run("write orders tea", "", cli.ExitUnauthorized)
	for _, bad := range []string{"--from soon", "--from end --offset 1", "--offset 1", "--exact", "--limit 0", "--values -o json", "--max-bytes 1G"} {
		u.run("read orders "+bad, "", cli.ExitUsage)
	}
}

func testWriteCommand(u recordsUser) {
	u.run("create lines --partitions 4 --replication-factor 1", "", 0)
	var lines strings.Builder
	for i := range 1500 {
		fmt.Fprintln(&lines, strings.Repeat("x", i))
	}
	u.run("write lines", lines.String(), 0)
	u.prints("read lines --from oldest --values", lines.String())

	// These fill requests by their number, and have every field.
	u.run("create many --partitions 2 --replication-factor 1", "", 0)
	lines.Reset()
	for i := range 2*client.MaxRecords + 1 {
		fmt.Fprintln(&lines, i)
	}
	u.run("write many --key k --header a=b --partition 1", lines.String(), 0)
	u.prints("read many --from oldest --values", lines.String())

	u.run("create copy --replication-factor 1", "", 0)
	exported, _ := u.run("read orders --from oldest --limit 5 -o json", "", 0)
	u.run("write copy --json", exported, 0)
	copied, _ := u.run("read copy --from oldest -o json", "", 0)
	content := func(lines string) (all []string) {
		for line := range strings.Lines(lines) {
			_, rest, _ := strings.Cut(line, `Z",`)
			all = append(all, rest)
		}
		return all
	}
	if fmt.Sprint(content(copied)) != fmt.Sprint(content(exported)) || !strings.Contains(copied, `"value_base64":"AP/+QXZybwo="`) {
		u.t.Errorf("the copy differs:\n%.2000s", copied)
	}
	aborted, _ := u.run("read orders --search aborted -o json", "", 0)
	u.run("write copy --json", aborted, cli.ExitUsage)
	if _, faults := u.run("write copy --key-separator : --header a=b", "k:v:w\nbad\n", cli.ExitUsage); !strings.Contains(faults, "1 record had been stored") {
		u.t.Errorf("a bad second line: %s", faults)
	}
	u.prints("read copy --search k --in key --exact --values", "v:w\n")
	u.run("write copy --whole", "a\r\n\x00", 0)
	u.prints("read copy --limit 1 --values", "a\r\n\x00\n")
	u.prints("write copy --key k --tombstone -o json", `{"partition":0,"offset":7}`+"\n")
	u.run("write copy --whole", strings.Repeat("x", 2<<20), cli.ExitUsage)
	u.run("write prices unkeyed", "", cli.ExitUsage)
	for _, bad := range []string{"--tombstone", "v --whole", "v --header a", "--key k --json"} {
		u.run("write copy "+bad, "", cli.ExitUsage)
	}
}

func testBoundOfSearch(u recordsUser) {
	u.run("create hay --replication-factor 1", "", 0)
	for range 6 { // one page holds two of these matches
		u.run("write hay --whole", strings.Repeat("x", 900_000), 0)
	}
	found, line := 0, "read hay --search x --from oldest --values"
	out, faults := u.run(line+" --max-bytes 1MB", "", cli.ExitFailure)
	found += strings.Count(out, "\n")
	_, cursor, _ := strings.Cut(faults, "go on with ")
	out, _ = u.run(line+" "+cursor, "", 0)
	if found == 0 || found+strings.Count(out, "\n") != 6 {
		u.t.Errorf("%d matches before the bound and %d after it, want 6", found, strings.Count(out, "\n"))
	}
}

func testFollowCommand(u recordsUser) {
	u.run("create live --replication-factor 1", "", 0)
	u.run("write live", "first\nsecond\n", 0)
	ctx, interrupt := context.WithCancel(u.t.Context())
	defer interrupt()
	out, exit := newTranscript(), make(chan int, 1)
	go func() { exit <- cli.App{}.Run(ctx, u.args("read live --follow --values"), out, out) }()
	out.await(u.t, "second\n")
	u.run("write live third", "", 0)
	out.await(u.t, "third\n")
	interrupt()
	if code := <-exit; code != 0 || out.String() != "first\nsecond\nthird\n" {
		u.t.Errorf("exit %d after %q", code, out)
	}
}

// writeOpen appends a value to partition 0 in a transaction, and returns the function that ends the transaction.
func (u recordsUser) writeOpen(topic, value string) (end func(commit bool)) {
	check := func(_ any, err error) {
		if err != nil {
			u.t.Fatal(err)
		}
	}
	ctx, book := u.t.Context(), topiclog.LedgerOf(u.shop.Node.System())
	started, err := book.Init(ctx, &ledger.Init{Id: value, TimeoutMs: ledger.MaxTimeout.Milliseconds()})
	check(started, err)
	join := &ledger.Join{Id: value, Identity: started.Identity, MayAdd: true, Topics: []string{topic}}
	number, err := book.Join(ctx, join)
	check(number, err)
	logs := topiclog.RawOf(topiclog.NewClient(u.shop.Node))
	check(logs.AppendIn(ctx, number, topic, 0, []topiclog.Record{{Data: []byte(value)}}))
	return func(commit bool) {
		check(book.End(ctx, &ledger.End{Id: value, Identity: started.Identity, Commit: commit}))
	}
}

func testValuesWaitForTransactions(u recordsUser) {
	u.run("create paid --partitions 2 --replication-factor 1", "", 0)
	u.run("write paid plain --partition 0", "", 0)
	endEarly := u.writeOpen("paid", "early")
	u.run("write paid after --partition 0", "", 0)
	before, faults := u.run("read paid --from oldest --values", "", cli.ExitFailure)
	if before != "plain\n" || !strings.Contains(faults, "offset 1") {
		u.t.Errorf("a read without --follow prints %q and %q, want it to stop at the open record", before, faults)
	}

	ctx, interrupt := context.WithCancel(u.t.Context())
	defer interrupt()
	out, exit := newTranscript(), make(chan int, 1)
	go func() { exit <- cli.App{}.Run(ctx, u.args("read paid --follow --values"), out, newTranscript()) }()
	// Once a record of the other partition is printed, the command has seen all that was written before it.
	pass := func(value string) {
		u.run("write paid --partition 1 "+value, "", 0)
		out.await(u.t, value)
	}
	out.await(u.t, "plain")
	pass("one")
	endEarly(true)
	endAborted, endLate := u.writeOpen("paid", "aborted"), u.writeOpen("paid", "late")
	out.await(u.t, "after")
	pass("two")
	endLate(true)
	endAborted(false)
	u.run("write paid last --partition 0", "", 0)
	out.await(u.t, "last")
	interrupt()
	if code := <-exit; code != 0 || out.String() != "plain\none\nearly\nafter\ntwo\nlate\nlast\n" {
		u.t.Errorf("exit %d after %q", code, out)
	}
}

func TestFollowWarnsOnceAndGoesOn(t *testing.T) {
	const down = `"skipped":[{"partition":1,"unavailable":true,"waiting":true,"from":7,"why":"it doesn't answer"}]`
	pages := make(chan string, 4)
	pages <- down
	pages <- down + `,"records":[{"value":"tea"}]`
	pages <- `"skipped":[{"partition":1,"replaced":true,"from":5,"to":7,"why":"a loss was accepted"}]`
	pages <- `"records":[{"partition":1,"value":"milk"}]`
	close(pages)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"next":"more",%s}`, <-pages)
	}))
	defer node.Close()
	out, faults, exit := run(t, "topics", "read", "orders", "-f", "--from", "end", "--values", "--limit", "2",
		"--server", node.Listener.Addr().String())
	const want = `warning: partition 1 waits at offset 7: it doesn't answer
partition 1 goes on
warning: partition 1 is read again from offset 5: a loss was accepted
`
	if exit != 0 || out != "tea\nmilk\n" || faults != want {
		t.Errorf("exit %d after %q and:\n%s", exit, out, faults)
	}
}

func TestTeamListsItsTopics(t *testing.T) {
	shop := shoptest.StartWithTeams(t)
	t.Setenv("RIVVEN_TOKEN", shoptest.EuropeToken)
	out, faults := recordsUser{t, shop}.run("list", "", 0)
	if !strings.Contains(out, "eu.refunds") || strings.Contains(out, shoptest.Secret) || faults != "" {
		t.Errorf("want only the team's topics, and no warning:\n%s%s", out, faults)
	}
}

func TestReadSaysWhyItPrintsNothing(t *testing.T) {
	const down = `"skipped":[{"partition":1,"unavailable":true,"why":"it is offline"}]`
	for _, c := range []struct{ flags, page, want string }{
		{"", `"total":0`, "there are no records here\n"},
		{"--search tea", `"total":9`, "no record matches\n"},
		{"-o json", `"total":0`, ""},
		{"--follow", down + `,"newer":"more"`, "warning: partition 1 is left out: it is offline\n" +
			"error: --follow can't begin while a partition is unavailable: " +
			"try again, or choose another with --partition\n"},
	} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, "{%s}", c.page)
		}))
		line := fmt.Sprint("topics read orders --server ", node.Listener.Addr(), " ", c.flags)
		out, faults, _ := run(t, strings.Fields(line)...)
		node.Close()
		if out != "" || faults != c.want {
			t.Errorf("%q prints %q and %q, want %q", c.flags, out, faults, c.want)
		}
	}
}

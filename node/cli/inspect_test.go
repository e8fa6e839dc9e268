package cli_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
)

// stopTwoKeys lets two keys answer each other for ever.
func stopTwoKeys(t *testing.T, shop *shoptest.Shop, expect func(line string, wantExit int, parts ...string) string) {
	shop.Do("ping", "echo pong")
	expect("pause order ping", 0, `key "ping" is paused`)
	expect("pause order ping", 0, "paused already")
	shop.Until("the message waits", func() bool { return strings.Contains(expect("get order ping", 0), "state     paused") })
	expect("get order ping", 0, "an operator has paused this key", `send      google.protobuf.StringValue to order "pong"`)
	expect("describe order", 0, "1 paused key")
	expect("paused order", 0, "ping")
	expect("pause order", 0, "kind order is paused")
	expect("describe order", 0, "paused in 3 partitions")
	expect("resume order ping", 0, "until its whole kind is resumed")
	expect("resume order", 0, "is resumed")

	expect("purge order", 2, "--all")
	expect("purge order ping", 0, `key "ping" is purged`, "inbox 1")
	last := expect("history order pong --limit 1", 0, `from      order "ping"`)
	shop.Do("ping", "note it serves again")
	expect("purge order pong", 0, "nothing removed")
	if now := expect("history order pong --limit 1", 0); now != last {
		t.Errorf("the keys go on:\n%s\nafter\n%s", now, last)
	}
	expect("purge order --all --keep-reminders", 0, "kind order is purged")
	expect("get order KEY", 0, "every     1h0m0s")

	if _, stderr, exit := run(t, "runs", "erase", "order", "ping"); exit == 0 || !strings.Contains(stderr, "no workflow") {
		t.Errorf("erasing an actor as a run: exit code %d: %s", exit, stderr)
	}
	expect("erase order ping", 0, `key "ping" is erased`)
	if left := expect("export order - --prefix ping", 0) + expect("history order ping", 0); strings.Contains(left, "serves again") {
		t.Errorf("the erasure has left %s", left)
	}
}

func TestCommandsLookIntoAKind(t *testing.T) {
	shop := shoptest.Start(t)
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
	const key = "o\x1b[2J\n1"
	file := filepath.Join(t.TempDir(), "orders.jsonl")
	expect := func(line string, wantExit int, parts ...string) string {
		t.Helper()
		args := strings.Fields("kinds " + line)
		for i := range args {
			args[i] = strings.NewReplacer("KEY", key, "FILE", file).Replace(args[i])
		}
		stdout, stderr, exit := run(t, args...)
		out := stdout + stderr
		if exit != wantExit || strings.ContainsAny(out, "\x1b\u202e") {
			t.Errorf("%s: exit code %d: %q", line, exit, out)
		}
		for _, part := range parts {
			if !strings.Contains(out, part) {
				t.Errorf("%s lacks %q:\n%s", line, part, out)
			}
		}
		return out
	}
	shop.Do(key, "note "+shoptest.Fault, "hourly x", "charge", "send refuse", "tag a"+shoptest.Fault, "tag b", "line "+shoptest.Fault)
	shop.Do("plain", "note n")
	shop.Stuck(2)

	expect("keys order --limit 1", 0, `o\u001b[2J\u000a1`, "more keys follow")
	expect("get order KEY", 0, `"cents": 1250`, "every     1h0m0s", "activities, stuck", `the bank says <b>no</b>\u001b[2J\u202e`)
	expect("get order KEY", 0, "COLLECTION", "tags        2")
	expect("items order KEY tags --limit 1", 0, `athe bank says <b>no</b>\u001b[2J\u202e`, "more items follow")
	expect("items order KEY lines", 0, `1     "the bank says`)
	expect("items order KEY others", 3, "has no items")
	expect("get order nobody", 3, "has no state")
	shop.Do("plain", "note hot")
	expect("stats order", 0, "DEAD-LETTERS", "plain")
	letter := expect("pending order --place dead_letters", 0, `key       "stock"`, "sold_out: the bank")
	expect("drop order", 2, "select in one way")
	expect("drop order --key= --place inbox", 2, "--key is empty")
	expect("drop order "+regexp.MustCompile(`^\S+`).FindString(letter)+" 0-1", 3, "nothing pending with the number 1", "1 dropped before that")
	expect("retry order --all", 0, "1 retried")
	shop.Mended.Store(true)
	shop.Stuck(0)

	expect("export order FILE", 0, "2 lines", "no backup")
	expect("export order FILE", 2, "exists already")
	expect("import copy FILE --check", 0, "2 lines would be imported")
	expect("import copy FILE", 0, "2 lines imported")
	expect("import copy FILE", 4, "line 1: key", "no line from line 1 on is imported", "--existing skip")
	expect("delete-key copy KEY", 0, "is deleted")
	expect("import copy FILE --existing skip", 0, "1 line imported, 1 skipped")
	if saved, _ := os.ReadFile(file); !strings.Contains(string(saved), expect("export copy - --prefix pl", 0, `{"key":"plain"`)) {
		t.Errorf("the copy differs from\n%s", saved)
	}

	stopTwoKeys(t, shop, expect)

	t.Setenv("RIVVEN_TOKEN", shoptest.ViewerToken)
	expect("history order plain", 7, "--read-states")
	expect("stats order", 0, "need a token with --read-states")
	expect("get order plain", 7, "--read-states")
}

func TestCommandsShowOrdinaryActors(t *testing.T) {
	shop := shoptest.StartWithKind(t, shoptest.Rooms)
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
	shop.Enter("lobby", "lounge", "o\x1b[2J")
	for _, c := range []struct {
		line, want string
		exit       int
	}{
		{"get room kitchen", `key "kitchen" of kind room is not active`, 3},
		{"get room lobby", `KEY +PARTITION +NODE .*\nlobby +\d +1 `, 0},
		{"keys room", `\nlobby .*\nlounge .*\n[^\x1b\n]*\n$`, 0},
		{"keys room lo --limit 1", `\nlobby .*\nmore keys follow`, 0},
		{"keys room lo --after lobby", `WAITING\nlounge .*\n$`, 0},
		{"stats room", `\nall +- +3 `, 0},
		{"history room lobby", "ordinary actors", 2},
	} {
		stdout, stderr, exit := run(t, strings.Fields("kinds "+c.line)...)
		if exit != c.exit || !regexp.MustCompile(c.want).MatchString(stdout+stderr) {
			t.Errorf("%s: exit code %d:\n%s%s", c.line, exit, stdout, stderr)
		}
	}
}

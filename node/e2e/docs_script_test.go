//go:build long && unix

package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const installPage = "install.md"

// readerShell does what a page leaves to its reader. A command that keeps running gets a terminal of its own, which is
// a background job here. Closing that terminal also stops the jobs that the page has started beside it.
const readerShell = `
export GOBIN=$TMPDIR/bin PATH=$TMPDIR/bin:$PATH
terminal= terminal_command= terminal_log=$TMPDIR/terminal.log
open_terminal() {
	close_terminal
	: > "$terminal_log"
	"$@" >> "$terminal_log" 2>&1 &
	terminal=$! terminal_command=$1
}
close_terminal() {
	[ -n "$terminal" ] || return 0
	local job
	for job in $(jobs -p); do kill "$job"; done
	for job in $(jobs -p); do
		wait "$job" || [ "$job $terminal_command" = "$terminal tail" ] # all but tail must exit gracefully
	done
	terminal=
}
await_terminal() { # an extended regular expression for one line
	until grep -m 1 -E -e "$1" "$terminal_log"; do kill -0 "$terminal"; sleep 0.1; done
}
repeat_until() { # a text, and the command that must print it
	local out
	until out=$("${@:2}" 2>&1) || true; [[ $out == *"$1"* ]]; do sleep 0.5; done
	echo "$out"
}
`

// These comments tell a reader, and so the test, how to run a command.
var (
	keepsRunning = regexp.MustCompile(`(?m)^(.+?) +# keeps running$`)
	repeatsUntil = regexp.MustCompile(`(?m)^(.+?) +# repeat until it shows (".+")$`)
)

// manualScript is the commands of some pages, and the output that these pages show.
type manualScript struct {
	t        *testing.T
	commands string
	exact    []string // the blocks of "text"
	samples  []string // the blocks of "output"
}

func inSection(name string) func(readmeBlock) bool {
	return func(b readmeBlock) bool { return b.section == name }
}

// run adds a command that no page shows.
func (s *manualScript) run(command string) { s.commands += command + "\n" }

// createModule follows install.md, but puts the module into the temporary directory.
func (s *manualScript) createModule() {
	s.t.Helper()
	b := blockWith(s.t, installPage, "go mod init")
	s.commands += blockHeader(installPage, b) + strings.ReplaceAll(b.text, "../shop", `"$TMPDIR/shop"`)
}

// add appends the blocks of a page that pass a filter, and then closes the page's terminal.
// A block with a file name is saved, one of "sh" runs, and those of "text" and "output" are what the commands print.
func (s *manualScript) add(page string, use func(readmeBlock) bool) {
	s.t.Helper()
	before := len(s.commands)
	inTerminal := false // the previous block ended with a command that keeps running
	for _, b := range blocksOf(s.t, filepath.Join(repositoryRoot(s.t), "docs", page)) {
		switch {
		case !use(b), b.language == "drawing":
		case b.saveAs != "":
			s.commands += blockHeader(page, b) + fmt.Sprintf("cat > %s <<'END OF FILE'\n%sEND OF FILE\n", b.saveAs, b.text)
		case b.language == "sh":
			commands := keepsRunning.ReplaceAllString(b.text, "open_terminal $1")
			s.commands += blockHeader(page, b) + repeatsUntil.ReplaceAllString(commands, "repeat_until $2 $1")
		case b.language != "text" && b.language != "output":
			s.t.Errorf("%s:%d is never used: add a file name after its language", page, b.line)
		case inTerminal:
			s.await(b)
		case b.language == "text":
			s.exact = append(s.exact, b.text)
		default:
			s.samples = append(s.samples, b.text)
		}
		inTerminal = strings.HasSuffix(b.text, "# keeps running\n")
	}
	if len(s.commands) == before {
		s.t.Fatalf("%s lacks the commands that the test runs", page)
	}
	s.run("close_terminal")
}

// await lets the script wait until the command in the terminal has printed each line of a block.
func (s *manualScript) await(b readmeBlock) {
	for line := range strings.Lines(b.text) {
		pattern := regexp.QuoteMeta(strings.TrimSpace(line))
		if b.language == "output" {
			pattern = regexp.MustCompile(`\d+`).ReplaceAllString(pattern, "[0-9]+")
		}
		s.run("await_terminal '" + strings.ReplaceAll(pattern, "'", `'\''`) + "'")
	}
}

// check runs the script, and compares what it prints with the pages.
func (s *manualScript) check() {
	s.t.Helper()
	out := runCommands(s.t, readerShell+s.commands)
	for _, text := range s.exact {
		if !strings.Contains(out, strings.TrimSpace(text)) {
			s.t.Errorf("the commands didn't print:\n%s", text)
		}
	}
	for _, sample := range s.samples {
		for _, line := range missingLines(sample, out) {
			s.t.Errorf("the commands printed no line like this one, so update the page:\n%s", line)
		}
	}
}

// missingLines returns the lines of a sample whose shape no line of the real output has. A line "…" stands for omitted ones.
func missingLines(sample, out string) []string {
	printed := map[string]bool{"": true, "…": true}
	for line := range strings.Lines(out) {
		printed[shapeOf(line)] = true
	}
	return slices.DeleteFunc(slices.Collect(strings.Lines(sample)), func(line string) bool { return printed[shapeOf(line)] })
}

// shapeOf removes from a line what differs between runs: the widths of columns, and ids, times, ports and other words
// with digits. A dash stands for a value that isn't known yet.
func shapeOf(line string) string {
	words := strings.Fields(line)
	for i, word := range words {
		if word == "-" || strings.ContainsAny(word, "0123456789") {
			words[i] = "#"
		}
	}
	return strings.Join(words, " ")
}

func TestDocsNoticeChangedOutput(t *testing.T) {
	t.Parallel()
	const sample = "ID  STATE  RTT\n1   alive  -\n…\n"
	for out, want := range map[string][]string{
		"ID STATE RTT\n7 alive 214µs\n8 dead -\n": nil,
		"ID STATUS RTT\n1 alive -\n":              {"ID  STATE  RTT\n"},
		"ID STATE RTT\n1 up -\n":                  {"1   alive  -\n"},
		"ID STATE RTT ZONE\n1 alive - -\n":        {"ID  STATE  RTT\n", "1   alive  -\n"},
	} {
		if got := missingLines(sample, out); !slices.Equal(got, want) {
			t.Errorf("%q lacks %q, want %q", out, got, want)
		}
	}
}

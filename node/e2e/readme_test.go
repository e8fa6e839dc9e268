//go:build long && unix

package e2e

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

const readmeTimeout = 15 * time.Minute

// readmeShell precedes the commands of a page. It replaces some of them: a development cluster runs in the
// background until the next one starts, which stops it as with Ctrl-C; the tests of this repository are skipped;
// its programs are built into the script's own directory, as if that were the clone;
// and a new module takes its dependencies from the disk if they are there.
// Once such a module has found all its imports, it joins a workspace with this repository,
// because Go would compile our packages again for the version that it requires.
const readmeShell = `set -eE -o pipefail
trap 'echo "this command failed: $BASH_COMMAND" >&2' ERR
trap 'kill -- $(jobs -p) ${dev:+-$dev} 2>/dev/null || true; wait' EXIT
tree=$PWD dev= dev_log=$TMPDIR/dev.log
await_lines() { # what awk must find in the log of dev
	until awk "$1 { found = 1 } END { exit !found }" "$dev_log"; do kill -0 "$dev"; sleep 0.1; done
}
start_dev() { # what it must show before it is stopped, and the arguments of go
	stop_dev
	dev_shows=$1
	: > "$dev_log"
	set -m # a process group of its own, as terminals make one
	command go "${@:2}" > "$dev_log" &
	dev=$!
	set +m
}
stop_dev() {
	[ -n "$dev" ] || return 0
	await_lines "$dev_shows"
	kill -INT -- "-$dev"
	wait "$dev" || [ $? = 1 ] # as go run ends whenever it is interrupted
	dev=
	cat "$dev_log"
}
go() {
	case "$*" in
	"test ./...") ;;
	"run "*" dev kill "*) command go "$@" ;;
	"run "*"/events dev "*)
		start_dev '/leader 2/ { led = 1 } led && /leader [13] .* order/' "$@"
		await_lines '/leader 2  in sync .1 2 3.  order/'
		;;
	"run "*"/feeds dev "*)
		start_dev '/node 1: TEA costs .* 2:false/' "$@"
		await_lines '/node 1: TEA costs .*1:true 2:true 3:true/'
		;;
	"run "*"/kv dev")
		start_dev 1 "$@"
		for port in 7101 7102; do
			until curl -fs "127.0.0.1:$port/members"; do kill -0 "$dev"; sleep 0.1; done
		done
		;;
	"run "*" dev "*)
		command go run "$2" version # links it once for both commands
		start_dev 1 "$@"
		command go run "$2" wait --nodes 3 --timeout 5m
		;;
	"build -o bin/ ./node/"*) command go build -C "$tree" -o "$PWD/bin/" "${@:4}" ;;
	"mod init "*)
		command go "$@"
		cp "$tree/go.sum" .
		;;
	"mod tidy") # what this repository's own build has fetched is enough
		GOPROXY=off command go "$@" || command go "$@"
		GOWORK=off command go list -deps -test ./... > /dev/null
		[ -n "$(command go env GOWORK)" ] || [ "$PWD" = "$tree" ] || command go work init . "$tree"
		;;
	*) command go "$@" ;;
	esac
}
`

// readmeBlock is a fenced block.
type readmeBlock struct {
	language string
	saveAs   string // the file name that follows the language, if any
	section  string // the heading above it
	line     int    // of its first line
	text     string
}

// shellBlocks returns the shell commands in a Markdown file.
func shellBlocks(t *testing.T, file string) []readmeBlock {
	t.Helper()
	return slices.DeleteFunc(blocksOf(t, file), func(b readmeBlock) bool { return b.language != "sh" })
}

func blocksOf(t *testing.T, file string) []readmeBlock {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var blocks []readmeBlock
	open, section := false, ""
	for i, line := range strings.Split(string(b), "\n") {
		switch {
		case strings.HasPrefix(line, "```"):
			if open = !open; open {
				language, name, _ := strings.Cut(strings.TrimPrefix(line, "```"), " ")
				blocks = append(blocks, readmeBlock{language: language, saveAs: name, line: i + 2, section: section})
			}
		case open:
			blocks[len(blocks)-1].text += line + "\n"
		case strings.HasPrefix(line, "#"):
			section = strings.TrimLeft(line, "# ")
		}
	}
	return blocks
}

// TestReadme runs the README's shell blocks in order.
func TestReadme(t *testing.T) {
	t.Parallel()
	needPrograms(t, "curl")
	var script strings.Builder
	for _, b := range shellBlocks(t, filepath.Join(repositoryRoot(t), "README.md")) {
		script.WriteString(b.text)
		if strings.Contains(b.text, "-testkit.seed=") {
			script.WriteString(b.text) // to compare the two runs
		}
	}
	out := runCommands(t, script.String())
	if !regexp.MustCompile(`(?m)^order \d+ from node \d\ntea$`).MatchString(out) || strings.Count(out, "\ntea\n") != 1 {
		t.Error("consume didn't print the demo's orders, and then the tea once")
	}
	if !regexp.MustCompile(`TEA costs \d+, members map.1:true 2:true 3:true`).MatchString(out) {
		t.Error("the feeds have shown no price beside all members")
	}
	if !strings.Contains(out, "stored\ngreen\n") {
		t.Error("the key-value store didn't return its value")
	}
	if !strings.Contains(out, "  0/0  alice  milk\n") {
		t.Error("topics read didn't print the record")
	}
	if hashes := regexp.MustCompile(`hash=\w+`).FindAllString(out, -1); len(hashes) != 2 || hashes[0] != hashes[1] {
		t.Errorf("two runs of the seed printed %q, want the same hash twice", hashes)
	}
}

// runCommands runs a script and returns its output. The script begins in the repository itself,
// because a copy would not share its build cache, and must write nothing there.
func runCommands(t *testing.T, script string) string {
	t.Helper()
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("bash is missing")
	}
	// The manual's nodes have fixed ports, so tests on the same machine run one after the other.
	lock, err := os.OpenFile(filepath.Join(os.TempDir(), "rivven-readme.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = lock.Close() }() // unlocks it
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	temp := t.TempDir()
	file := filepath.Join(temp, "commands.sh")
	writeFile(t, file, []byte(readmeShell+script))
	ctx, cancel := context.WithTimeout(t.Context(), readmeTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, bash, file)
	cmd.Dir = repositoryRoot(t)
	cmd.Env = append(os.Environ(), "TMPDIR="+temp, "RIVVEN_SERVER=")
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute
	var out strings.Builder
	cmd.Stdout = io.MultiWriter(&out, t.Output())
	cmd.Stderr = cmd.Stdout
	if err := cmd.Run(); err != nil {
		t.Fatalf("%v%s", err, nodeLogs(t, temp))
	}
	return out.String()
}

// nodeLogs returns the ends of the logs below a directory.
func nodeLogs(t *testing.T, dir string) string {
	t.Helper()
	var out strings.Builder
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || filepath.Ext(path) != ".log" {
			return err
		}
		b, err := os.ReadFile(path)
		fmt.Fprintf(&out, "\n%s:\n%s", path, b[max(0, len(b)-4000):])
		return err
	})
	if err != nil {
		t.Error(err)
	}
	return out.String()
}

//go:build unix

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

// readmeShell precedes the README's commands. It replaces three of them: the development cluster is stopped as with Ctrl-C once it is
// ready, the tests of this repository are skipped, and a new module takes its dependencies from the disk if they are there.
const readmeShell = `set -eE -o pipefail
trap 'echo "README.md: this command failed: $BASH_COMMAND" >&2' ERR
trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT
tree=$PWD
go() {
	case "$*" in
	"test ./...") ;;
	"run ./node/rivven-node dev")
		set -m # a process group of its own, as terminals make one
		command go "$@" &
		local dev=$!
		set +m
		command go run ./node/rivven-node wait --nodes 3 --timeout 5m
		kill -INT -- "-$dev"
		wait "$dev" || [ $? = 1 ] # as go run ends whenever it is interrupted
		;;
	"mod init "*)
		command go "$@"
		cp "$tree/go.sum" .
		;;
	"mod tidy") # what this repository's own build has fetched is enough
		GOPROXY=off command go "$@" || command go "$@"
		;;
	*) command go "$@" ;;
	esac
}
`

// readmeBlock is a fenced block.
type readmeBlock struct {
	language string
	line     int // of its first line
	text     string
}

func readmeBlocks(t *testing.T, root string) []readmeBlock {
	t.Helper()
	return blocksOf(t, filepath.Join(root, "README.md"))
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
	open := false
	for i, line := range strings.Split(string(b), "\n") {
		switch {
		case strings.HasPrefix(line, "```"):
			if open = !open; open {
				blocks = append(blocks, readmeBlock{language: strings.TrimPrefix(line, "```"), line: i + 2})
			}
		case open:
			blocks[len(blocks)-1].text += line + "\n"
		}
	}
	return blocks
}

// TestReadme runs the README's shell blocks in order in a copy of this repository. The README's program is saved as main.go at its
// place in the order.
func TestReadme(t *testing.T) {
	if testing.Short() {
		t.Skip("real processes: skipped with -short")
	}
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("bash is missing")
	}
	// The README's nodes have fixed ports, so tests on the same machine run one after the other.
	lock, err := os.OpenFile(filepath.Join(os.TempDir(), "rivven-readme.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = lock.Close() }() // unlocks it
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	root := repositoryRoot(t)
	dir := t.TempDir()
	tree, temp := filepath.Join(dir, "rivven-cluster"), filepath.Join(dir, "tmp")
	copyTree(t, root, tree)
	if err := os.Mkdir(temp, 0o750); err != nil {
		t.Fatal(err)
	}

	script := strings.Builder{}
	script.WriteString(readmeShell)
	for _, b := range readmeBlocks(t, root) {
		switch b.language {
		case "sh":
			fmt.Fprintf(&script, "echo '== README.md:%d'\n%s", b.line, b.text)
		case "go":
			fmt.Fprintf(&script, "cat > main.go <<'README PROGRAM'\n%sREADME PROGRAM\n", b.text)
		}
	}
	file := filepath.Join(dir, "readme.sh")
	writeFile(t, file, []byte(script.String()))
	ctx, cancel := context.WithTimeout(t.Context(), readmeTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, bash, file)
	cmd.Dir = tree
	cmd.Env = append(os.Environ(), "TMPDIR="+temp, "RIVVEN_SERVER=")
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute
	out := &output{}
	cmd.Stdout = io.MultiWriter(out, t.Output())
	cmd.Stderr = cmd.Stdout
	if err := cmd.Run(); err != nil {
		t.Errorf("%v:\n%s%s", err, out.tail(4000), nodeLogs(t, temp))
	}
}

// TestReadmeProgram checks that the README's program equals the one in examples/visits.
func TestReadmeProgram(t *testing.T) {
	root := repositoryRoot(t)
	program, err := os.ReadFile(filepath.Join(root, "node", "examples", "visits", "main.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range readmeBlocks(t, root) {
		if b.language == "go" && b.text != string(program) {
			t.Errorf("README.md:%d differs from node/examples/visits/main.go: copy it from there", b.line)
		}
	}
}

// TestReadmeLinks checks that the files and sections to which the README links exist.
func TestReadmeLinks(t *testing.T) {
	root := repositoryRoot(t)
	b, err := os.ReadFile(filepath.Join(root, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, link := range regexp.MustCompile(`\]\(([\w./:-]+)(?:#([\w-]+))?\)`).FindAllStringSubmatch(string(b), -1) {
		if strings.Contains(link[1], "://") {
			continue
		}
		target, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(link[1])))
		if err != nil {
			t.Error(err)
		} else if heading := strings.ReplaceAll(link[2], "-", " "); heading != "" && !strings.Contains(strings.ToLower(string(target)), "# "+heading+"\n") {
			t.Errorf("%s has no section %q", link[1], heading)
		}
	}
}

func repositoryRoot(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// copyTree copies a repository without the files that git ignores.
func copyTree(t *testing.T, from, to string) {
	t.Helper()
	err := filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		switch {
		case name == ".git", name == "bin", name == "rivven-data":
			if entry.IsDir() {
				return filepath.SkipDir
			}
			return nil
		case entry.IsDir():
			return os.MkdirAll(filepath.Join(to, name), 0o750)
		case !entry.Type().IsRegular():
			return nil
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, name), b, 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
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

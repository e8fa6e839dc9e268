package cli_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/cli"
)

// TestMain makes the test binary the program itself when a shell calls it by that name.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "rivven-node" {
		cli.MainWith(cli.App{})
	}
	os.Exit(m.Run())
}

const (
	ctrlC = "\x03"
	ctrlZ = "\x1a"
)

// shell is a bash in a session and a directory of its own, with rivven-node in its path.
type shell struct {
	t      *testing.T
	dir    string
	input  *os.File
	output *os.File
	seen   []byte
	next   int // where the next expectation begins in seen
}

// startShell starts an interactive shell on a pseudo-terminal, or one that has no terminal and reads
// its commands from a pipe. It creates the files in the shell's directory.
func startShell(t *testing.T, terminal bool, env []string, files map[string]string) *shell {
	t.Helper()
	dir := t.TempDir()
	s := &shell{t: t, dir: dir}
	self, err := os.Executable()
	s.must(err)
	s.must(os.Symlink(self, filepath.Join(dir, "rivven-node")))
	for name, text := range files {
		s.must(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	cmd := exec.Command("bash", "--norc", "--noprofile", "--noediting")
	cmd.Dir, cmd.Env = dir, append(env, "PATH="+dir+":"+os.Getenv("PATH"), "HOME="+dir, "PS1=prompt>", "LC_ALL=C", "GORACE=atexit_sleep_ms=0")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: terminal}
	var in, out *os.File
	if terminal {
		s.input, in = s.openTerminal()
		s.output, out = s.input, in
	} else {
		in, s.input, err = os.Pipe()
		s.must(err)
		s.output, out, err = os.Pipe()
		s.must(err)
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in, out, out
	s.must(cmd.Start())
	in.Close()
	out.Close()
	t.Cleanup(func() {
		s.input.Close()
		s.output.Close()
		syscall.Kill(-cmd.Process.Pid, syscall.SIGHUP)
		cmd.Wait()
	})
	return s
}

// openTerminal returns both sides of a pseudo-terminal that doesn't echo.
func (s *shell) openTerminal() (user, program *os.File) {
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	s.must(err)
	s.must(unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	s.must(err)
	modes, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	s.must(err)
	modes.Lflag = modes.Lflag&^unix.ECHO | unix.NOFLSH
	s.must(unix.IoctlSetTermios(fd, unix.TCSETS, modes))
	program, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	s.must(err)
	return os.NewFile(uintptr(fd), "terminal"), program
}

func (s *shell) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%v; the shell has printed:\n%s", err, s.seen)
	}
}

func (s *shell) press(keys string) {
	s.t.Helper()
	_, err := s.input.WriteString(keys)
	s.must(err)
}

func (s *shell) enter(line string) {
	s.t.Helper()
	s.press(line + "\n")
}

// expect waits for output that follows the last match, and returns the pattern's last group.
func (s *shell) expect(pattern string) string {
	s.t.Helper()
	s.must(s.output.SetReadDeadline(time.Now().Add(await.Limit)))
	re, buffer := regexp.MustCompile(pattern), make([]byte, 4096)
	for {
		if rest := s.seen[s.next:]; re.Match(rest) {
			s.next += re.FindIndex(rest)[1]
			return string(re.FindSubmatch(rest)[re.NumSubexp()])
		}
		n, err := s.output.Read(buffer)
		if s.seen = append(s.seen, buffer[:n]...); err != nil {
			s.must(fmt.Errorf("no %q: %w", pattern, err))
		}
	}
}

// expectID waits for a line such as "worker=12".
func (s *shell) expectID(name string) int {
	s.t.Helper()
	id, err := strconv.Atoi(s.expect(name + `=(\d+)\s`))
	s.must(err)
	return id
}

// expectCount checks how often a text occurs in all that was read so far.
func (s *shell) expectCount(text string, want int) {
	s.t.Helper()
	if got := len(regexp.MustCompile(text).FindAll(s.seen, -1)); got != want {
		s.t.Errorf("%q occurs %d times, want %d:\n%s", text, got, want, s.seen)
	}
}

// process is a process of a job. It is killed when the test ends.
type process struct {
	s  *shell
	fd int
}

func (s *shell) expectProcess(name string) process {
	s.t.Helper()
	fd, err := unix.PidfdOpen(s.expectID(name), 0)
	s.must(err)
	s.t.Cleanup(func() {
		unix.PidfdSendSignal(fd, unix.SIGKILL, nil, 0)
		unix.Close(fd)
	})
	return process{s, fd}
}

func (p process) signal(s syscall.Signal) {
	p.s.t.Helper()
	p.s.must(unix.PidfdSendSignal(p.fd, s, nil, 0))
}

// expectExit fails unless the process exits within the limit. With 0 it must have exited already.
func (p process) expectExit(limit time.Duration) {
	p.s.t.Helper()
	n, err := 0, error(unix.EINTR)
	for err == unix.EINTR { //nolint:errorlint // a system call doesn't wrap
		n, err = unix.Poll([]unix.PollFd{{Fd: int32(p.fd), Events: unix.POLLIN}}, int(limit.Milliseconds()))
	}
	if n != 1 {
		p.s.t.Fatalf("a process of the job still runs (%v):\n%s", err, p.s.seen)
	}
}

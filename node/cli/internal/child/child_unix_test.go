//go:build unix

package child

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

// family is a script with a process in the background that ignores SIGTERM. Both have the output
// open, so it ends only when both have ended.
const family = `(trap '' TERM; echo started; exec sleep 600) & `

// piped gives a command a pipe as its output, calls start, and waits for the first line.
func piped(t *testing.T, cmd *exec.Cmd, start func() error) io.Reader {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	cmd.Stdout = w
	err = start()
	w.Close()
	if err != nil {
		t.Fatal(err)
	}
	out := bufio.NewReader(r)
	if _, err := out.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	return out
}

func TestNothingOutlivesTheCommand(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		end    func(*Process)
		code   int
	}{
		"exit":      {`sleep 600 & echo started; exit 3`, func(*Process) {}, 3},
		"signal":    {`trap 'exit 9' USR1; ` + family + `wait`, func(p *Process) { p.Signal(syscall.SIGUSR1) }, 9},
		"terminate": {family + `wait`, (*Process).Terminate, 128 + int(syscall.SIGTERM)},
		"kill":      {`trap '' TERM; ` + family + `wait`, (*Process).Kill, 128 + int(syscall.SIGKILL)},
	} {
		t.Run(name, func(t *testing.T) {
			var p *Process
			cmd := exec.Command("sh", "-c", c.script)
			out := piped(t, cmd, func() (err error) {
				p, err = Start(cmd)
				return err
			})
			c.end(p)
			if got := p.ExitCode(); got != c.code {
				t.Errorf("exit code %d, want %d", got, c.code)
			}
			io.Copy(io.Discard, out)
		})
	}
}

func TestCommandEndsWithAKilledParent(t *testing.T) {
	const variable = "RIVVEN_TEST_PARENT"
	if os.Getenv(variable) != "" {
		cmd := exec.Command("sh", "-c", `read -r _; `+family+`wait`)
		cmd.Stdout = os.Stdout
		begin, _ := cmd.StdinPipe()
		p, err := Start(cmd)
		if err != nil {
			t.Fatal(err)
		}
		begin.Close()
		p.ExitCode()
		return
	}
	parent := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	parent.Env = append(os.Environ(), variable+"=1")
	out := piped(t, parent, parent.Start)
	parent.Process.Kill()
	parent.Wait()
	io.Copy(io.Discard, out)
}

func TestCommandThatCannotStart(t *testing.T) {
	for name, want := range map[string]int{"no-such-program": 127, "./no-such-program": 127, os.DevNull: 126} {
		if _, err := Start(exec.Command(name)); err == nil || StartFailure(err) != want {
			t.Errorf("%s: %v, want the code %d", name, err, want)
		}
	}
}

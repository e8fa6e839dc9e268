//go:build unix

package child

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// stubborn starts a process in the background that ignores SIGTERM.
const stubborn = `(trap '' TERM; echo started; exec sleep 600) & `

func after(terminate, kill time.Duration) Deadline {
	return Deadline{Terminate: time.Now().Add(terminate), Kill: time.Now().Add(kill)}
}

// piped gives a command a pipe as its output, calls start, and waits for the first line. The rest
// of the output arrives when all processes that have the pipe have exited.
func piped(t *testing.T, cmd *exec.Cmd, start func() error) (first string, rest <-chan string) {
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
	if first, err = out.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	all := make(chan string, 1)
	go func() {
		b, _ := io.ReadAll(out)
		all <- string(b)
	}()
	return strings.TrimSpace(first), all
}

func script(t *testing.T, grace time.Duration, text string) (job *Job, first string, rest <-chan string) {
	t.Helper()
	cmd := exec.Command("sh", "-c", text)
	first, rest = piped(t, cmd, func() (err error) {
		job, err = Start(cmd, grace, after(time.Hour, time.Hour))
		return err
	})
	t.Cleanup(func() { job.SetDeadline(Deadline{Terminate: time.Now(), Kill: time.Now()}) })
	return job, first, rest
}

func TestNothingOutlivesTheJob(t *testing.T) {
	const term, kill = 128 + int(syscall.SIGTERM), 128 + int(syscall.SIGKILL)
	for name, c := range map[string]struct {
		script string
		end    func(*Job)
		want   Result
	}{
		"exit":      {`sleep 600 & echo started; exit 3`, func(*Job) {}, Result{Code: 3}},
		"signal":    {`trap 'exit 9' USR1; ` + stubborn + `wait`, func(j *Job) { j.Signal(syscall.SIGUSR1) }, Result{Code: 9}},
		"terminate": {stubborn + `wait`, (*Job).Terminate, Result{Code: term}},
		"warning":   {stubborn + `wait`, func(j *Job) { j.SetDeadline(after(0, time.Hour)) }, Result{Code: term, Expired: true}},
		"deadline":  {`trap '' TERM; ` + stubborn + `wait`, func(j *Job) { j.SetDeadline(after(0, 0)) }, Result{Code: kill, Expired: true}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			job, _, rest := script(t, 10*time.Millisecond, c.script)
			c.end(job)
			await.Value(t, rest)
			if got := job.Wait(); got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}

func TestExpiredJobDoesNotStart(t *testing.T) {
	var out strings.Builder
	cmd := exec.Command("echo", "started")
	cmd.Stdout = &out
	job, err := Start(cmd, 0, after(-time.Second, time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	if got := job.Wait(); !got.Expired || out.Len() > 0 {
		t.Errorf("%+v, with the output %q", got, out.String())
	}
}

func TestJobEndsWithAKilledParent(t *testing.T) {
	const variable = "RIVVEN_TEST_PARENT"
	if os.Getenv(variable) != "" {
		cmd := exec.Command("sh", "-c", stubborn+`wait`)
		cmd.Stdout = os.Stdout
		job, err := Start(cmd, time.Hour, after(time.Hour, time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		job.Wait()
		return
	}
	parent := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	parent.Env = append(os.Environ(), variable+"=1")
	_, rest := piped(t, parent, parent.Start)
	parent.Process.Kill()
	parent.Wait()
	await.Value(t, rest)
}

func TestKilledSupervisorIsReported(t *testing.T) {
	job, _, rest := script(t, time.Hour, `echo started; exec sleep 600`)
	job.control.supervisor.Process.Kill()
	await.Value(t, rest)
	if got := job.Wait(); got.Err == nil {
		t.Errorf("got %+v", got)
	}
}

func TestCommandThatCannotStart(t *testing.T) {
	noProgram := filepath.Join(t.TempDir(), "text")
	if err := errors.Join(os.WriteFile(noProgram, []byte("text"), 0o600), syscall.Chmod(noProgram, 0o700)); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]int{"no-such-program": 127, "./no-such-program": 127, os.DevNull: 126, noProgram: 126} {
		if _, err := Start(exec.Command(name), 0, after(time.Hour, time.Hour)); err == nil || StartFailure(err) != want {
			t.Errorf("%s: %v, want the code %d", name, err, want)
		}
	}
}

func TestFamilyRemembersOrphans(t *testing.T) {
	var table []process
	f := family{root: 10, group: 11, list: func() []process { return table }}
	for _, step := range []struct {
		what  string
		table []process // id, parent, group, started
		want  []int
	}{
		{"descendants", []process{{1, 0, 1, "a", 0}, {5, 12, 5, "a", 0}, {10, 1, 1, "a", 0}, {11, 10, 11, "a", 0}, {12, 11, 12, "a", 0}, {13, 1, 1, "a", 0}}, []int{11, 12, 5}},
		{"a failed listing", nil, nil},
		{"orphans", []process{{5, 1, 5, "a", 0}, {6, 5, 6, "b", 0}, {13, 1, 1, "a", 0}, {14, 1, 11, "b", 0}}, []int{5, 6, 14}},
		{"a reused id", []process{{5, 1, 5, "c", 0}, {6, 1, 6, "b", 0}}, []int{6}},
		{"a reused group", []process{{11, 1, 11, "d", 0}}, nil},
	} {
		table = step.table
		var got []int
		for _, p := range f.members() {
			got = append(got, p.id)
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("%s: got %v, want %v", step.what, got, step.want)
		}
	}
}

// The listing of the other systems is tested on Linux too.
func TestPSFindsDescendants(t *testing.T) {
	if _, err := exec.LookPath("/bin/ps"); err != nil && runtime.GOOS == "linux" && os.Getenv("RIVVEN_REQUIRE_PROGRAMS") == "" {
		t.Skip("ps is not installed")
	}
	job, grandchild, _ := script(t, 0, `sleep 600 & echo $!; wait`)
	f := family{root: job.control.supervisor.Process.Pid, list: listWithPS}
	if got := f.members(); len(got) != 2 || got[0].id != job.control.command || strconv.Itoa(got[1].id) != grandchild {
		t.Errorf("got %+v, want %d and %s", got, job.control.command, grandchild)
	}
}

func FuzzParsePS(f *testing.F) {
	f.Add("  12  1  12 Ss  Mon Jan  4 10:00:00 2027\n")
	f.Add("-1 1 1 S now")
	f.Fuzz(func(t *testing.T, line string) {
		if p, ok := parsePS(line); ok && p.id < 1 {
			t.Errorf("got %+v", p)
		}
	})
}

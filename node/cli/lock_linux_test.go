//go:build long

package cli_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
)

// jobFiles are the scripts of the tests. Those that wait do so in a builtin, where a trap runs at once.
var jobFiles = map[string]string{
	"worker":   `echo worker=$$; exec sleep 600`,
	"stubborn": `trap '' TERM INT HUP; echo worker=$$; exec sleep 600`,
	"prompt":   `echo asking >&2; read -r answer < /dev/tty; echo "got $answer"`,
	"asker":    `echo asker=$$ >&2; . ./prompt`,
	// It finishes its work after a signal, and for that it needs a line in the pipe "proceed".
	"careful": `trap 'echo cleaning; sh -c "read -r _ < proceed" && echo cleaned; exit' TERM INT
		(echo worker=$$; exec sleep 600) & while :; do wait; done`,
	"counter": `trap 'echo interrupted' INT; trap 'echo terminated' TERM; trap 'echo counted; exit 7' USR1
		(trap '' TERM; echo counting; exec sleep 600) & while :; do wait; done`,
	// It runs lock with its arguments, and tells lock's process id.
	"announced": `echo lock=$$; exec rivven-node lock "$@"`,
}

// escapes are ways in which a script's worker leaves the script's process group.
var escapes = map[string]string{
	"timeout": `timeout 600 sh stubborn; :`,
	"setsid":  `setsid sh stubborn; :`,
	"daemon":  `(env -i setsid sh stubborn &); sleep 600`,
}

func TestLockInAShell(t *testing.T) {
	await.Long(t)
	for _, program := range []string{"bash", "flock", "setsid", "timeout"} {
		if _, err := exec.LookPath(program); err != nil && os.Getenv("RIVVEN_REQUIRE_PROGRAMS") == "" {
			t.Skip(err)
		}
	}
	shop := shoptest.Start(t)
	shop.Lease("ready")
	// Each test has a lock of its own, $L. $LOCK runs a command under it.
	run := func(name string, terminal bool, test func(*shell), lock ...string) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			name := strings.NewReplacer(" ", "-", "/", "-").Replace(name)
			lock = append(lock, "rivven-node lock "+name+" --ttl 1h --")
			env := []string{"RIVVEN_SERVER=" + shop.AdminAddress(), "RIVVEN_TOKEN=" + shoptest.AdminToken, "L=" + name, "LOCK=" + lock[0]}
			test(startShell(t, terminal, env, jobFiles))
		})
	}
	for where, terminal := range map[string]bool{"terminal": true, "no terminal": false} {
		for how, script := range escapes {
			run(where+"/lost with "+how, terminal, func(s *shell) { lockIsLost(s, script) })
			run(where+"/killed with "+how, terminal, func(s *shell) { lockIsKilled(s, script) })
		}
		run(where+"/grace after SIGTERM", terminal, graceAfterSIGTERM)
		run(where+"/grace after the command", terminal, graceAfterTheCommand)
		run(where+"/descriptors and ignored signals", terminal, inheritance)
	}
	// flock passes the same tests.
	for name, test := range map[string]func(*shell){
		"prompts": prompts, "pipeline": pipeline, "Ctrl-C in a script": interruptedScript, "Ctrl-Z": suspended, "background": background,
	} {
		run("lock/"+name, true, test)
		run("flock/"+name, true, test, "flock file")
	}
	run("each signal comes once", true, signalsComeOnce)
	run("grace after Ctrl-C", true, graceAfterInterrupt)
	run("Ctrl-C while waiting", true, interruptedWaits)
	run("suspended for too long", true, suspendedTooLong)
	run("terminal comes back", true, terminalComesBack)
}

func lockIsLost(s *shell, script string) {
	s.enter(`rivven-node lock $L --ttl 5s -- sh -c 'echo $RIVVEN_LOCK_LEASE > lease; ` + script + `' &`)
	worker := s.expectProcess("worker")
	s.enter("rivven-node leases revoke $(cat lease); wait $!; echo exit=$?")
	s.expect("was lost(?s:.*)exit=125")
	worker.expectExit(0)
}

func lockIsKilled(s *shell, script string) {
	s.enter(`set -m; $LOCK sh -c '` + script + `' &`)
	worker := s.expectProcess("worker")
	s.enter("kill -KILL %1") // its whole process group
	worker.expectExit(await.Limit)
}

// finishCleanup checks that the lock is held while a worker cleans up, and released afterwards.
func finishCleanup(s *shell, wantExit string) {
	s.expect("cleaning")
	s.enter("rivven-node lock $L --try -- true; echo try=$?; echo > proceed")
	s.expect("try=4(?s:.*)cleaned")
	s.enter("wait $job; echo exit=$?; rivven-node lock $L --try -- true; echo try=$?")
	s.expect("exit=" + wantExit + `\s(?s:.*)try=0`)
	s.expectCount("cleaning", 1)
}

func graceAfterSIGTERM(s *shell) {
	s.enter(`mkfifo proceed; $LOCK sh -c 'sh careful; echo next step' & job=$!`)
	s.expectProcess("worker")
	s.enter("kill $job")
	finishCleanup(s, "143")
	s.expectCount("next step\r?\n", 0)
}

func graceAfterTheCommand(s *shell) {
	s.enter(`mkfifo proceed end; $LOCK sh -c 'setsid sh careful & read -r _ < end; exit 3' & job=$!`)
	s.expectProcess("worker")
	s.enter("echo > end")
	finishCleanup(s, "3")

	s.enter(`rivven-node lock $L --grace 10ms -- sh -c 'setsid sh stubborn & read -r _ < end' & job=$!`)
	worker := s.expectProcess("worker")
	s.enter("echo > end; wait $job; echo exit=$?")
	s.expect("exit=0")
	worker.expectExit(0)
}

func inheritance(s *shell) {
	s.enter(`echo three > 3; echo five > 5; exec 3< 3 5< 5; $LOCK cat /dev/fd/3 /dev/fd/5`)
	s.expect(`three\s+five`)
	s.enter(`[ "$(ls /dev/fd)" = "$($LOCK ls /dev/fd)" ]; echo others=$?`)
	s.expect("others=0")
	s.enter(`(trap '' HUP TSTP; $LOCK sh -c 'kill -HUP $$; kill -TSTP $$; echo survived')`)
	s.expect("survived")
}

func prompts(s *shell) {
	for _, line := range []string{`$LOCK sh prompt`, `$LOCK sh prompt > out; cat out`, `: | $LOCK sh prompt | cat`, `echo $($LOCK sh prompt)`} {
		s.enter(`bash -c '` + line + `; sh prompt'; echo exit=$?`)
		for _, answer := range []string{"command", "script"} {
			s.expect("asking")
			s.enter(answer)
			s.expect("got " + answer)
		}
		s.expect("exit=0")
	}
}

// pipeline has another program use the terminal while the command runs, as a pager does.
func pipeline(s *shell) {
	s.enter(`$LOCK sh worker | { head -n 1; sh prompt; }`)
	worker := s.expectProcess("worker")
	s.expect("asking")
	s.enter("more")
	s.expect("got more")
	s.press(ctrlC)
	worker.expectExit(await.Limit)
}

func interruptedScript(s *shell) {
	for _, line := range []string{`$LOCK sh asker`, `$LOCK sh asker > out`} {
		s.enter(`bash -c '` + line + `; echo next step'`)
		asker := s.expectProcess("asker")
		s.expect("asking")
		s.press(ctrlC)
		s.expect("prompt>")
		asker.expectExit(await.Limit) // It may outlive flock, and would take the first byte of the next line.
		s.enter("echo exit=$?")
		s.expect(`exit=\d+\s`)
	}
	s.expectCount("next step", 0)
	s.expectCount("exit=130", 2)
}

func suspended(s *shell) {
	s.enter(`mkfifo proceed; $LOCK sh -c 'echo running; read -r _ < proceed; sh prompt'`)
	s.expect("running")
	s.press(ctrlZ)
	s.expect("Stopped(?s:.*)prompt>")
	s.enter("echo > proceed &")
	continueAndAnswer(s)
}

func background(s *shell) {
	s.enter(`set -b; $LOCK sh prompt &`)
	s.expect("Stopped")
	continueAndAnswer(s)
}

func continueAndAnswer(s *shell) {
	s.enter("fg %1; echo exit=$?")
	s.expect("sh prompt")
	s.enter("late")
	s.expect("got late(?s:.*)exit=0")
}

func signalsComeOnce(s *shell) {
	s.enter(`sh announced $L --ttl 1h --grace 0s -- sh counter; echo exit=$?`)
	lock := s.expectProcess("lock")
	s.expect("counting")
	s.press(ctrlC)
	s.expect("interrupted")
	lock.signal(syscall.SIGTERM) // It is passed on after the SIGINT would be.
	s.expect("terminated")
	lock.signal(syscall.SIGINT)
	s.expect("interrupted")
	lock.signal(syscall.SIGUSR1)
	s.expect("exit=7")
	s.expectCount("interrupted", 2)
	s.expectCount("terminated", 1)
}

func graceAfterInterrupt(s *shell) {
	for _, script := range []string{`sh careful; :`, `setsid sh careful; :`} {
		s.enter(`mkfifo proceed; rivven-node lock $L --ttl 1h --grace 1h -- sh -c '` + script + `'`)
		s.expectProcess("worker")
		s.press(ctrlC)
		s.expect("cleaning")
		s.must(os.WriteFile(s.dir+"/proceed", []byte("\n"), 0o600))
		s.expect("cleaned(?s:.*)prompt>")
	}
	s.expectCount("cleaning", 2)
}

// Ctrl-C also stops the script of a command that waits for an answer.
func interruptedWaits(s *shell) {
	asked := make(chan struct{})
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		select {
		case asked <- struct{}{}:
		case <-r.Context().Done():
		}
		<-r.Context().Done()
	}))
	defer silent.Close()
	for _, line := range []string{`$LOCK true`, `rivven-node wait`, `rivven-node kv get a`, `rivven-node backup save b`} {
		s.enter(`RIVVEN_SERVER=` + silent.URL + ` bash -c '` + line + `; echo next step'`)
		await.Value(s.t, asked)
		s.press(ctrlC)
		s.enter("echo exit=$?")
		s.expect(`exit=\d+\s`)
	}
	s.expectCount("next step", 0)
	s.expectCount("exit=130", 4)
}

func suspendedTooLong(s *shell) {
	s.enter(`rivven-node lock $L --ttl 5s -- sh -c '` + escapes["timeout"] + `'`)
	worker := s.expectProcess("worker")
	s.press(ctrlZ)
	s.expect("Stopped(?s:.*)prompt>")
	s.enter("$LOCK echo successor")
	s.expect("successor")
	worker.expectExit(0)
	s.enter("fg; echo exit=$?")
	s.expect("was lost(?s:.*)exit=125")
}

// An interactive shell takes the terminal for itself, and can't give it back if it is killed.
func terminalComesBack(s *shell) {
	s.enter(`bash -c '$LOCK bash --norc -i -c "kill -KILL \$\$; :"; sh prompt'`)
	s.expect("asking")
	s.enter("here")
	s.expect("got here")
}

//go:build unix

package child

import (
	"encoding/json"
	"errors"
	"math"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

const never = time.Duration(math.MaxInt64)

// A supervisor takes over here, so that the main function of an app doesn't run a second time.
func init() {
	if len(os.Args) < 5 || os.Args[0] != supervisorName {
		return
	}
	s := &supervisor{
		orders:  json.NewDecoder(inheritedPipe(os.Args[1])),
		reports: json.NewEncoder(inheritedPipe(os.Args[2])),
		family:  family{root: os.Getpid(), list: listProcesses},
		callers: ownGroup(),
		killAt:  never,
	}
	last := s.run(os.Args[3], os.Args[4:])
	_ = s.reports.Encode(last) // The parent may be gone.
	syscall.Exit(0)
}

func inheritedPipe(number string) *os.File {
	fd, _ := strconv.Atoi(number) // The parent has written it.
	syscall.CloseOnExec(fd)
	return os.NewFile(uintptr(fd), "pipe")
}

// supervisor is the parent of a command. It exits only when all processes of the job have exited.
// Its times are those of [sharedClock].
type supervisor struct {
	orders  *json.Decoder
	reports *json.Encoder
	family  family
	callers int // the process group of the parent
	grace   time.Duration
	command int

	deadline sharedDeadline
	killAt   time.Duration  // the end of a grace period; never until one begins
	asked    syscall.Signal // the last signal that asked the job to exit
	askedAt  time.Duration
	exited   bool // the command has exited, with end.Code
	end      endReport
}

func (s *supervisor) run(path string, args []string) report {
	// These signals are caught rather than ignored, because the command would inherit that.
	caught, children := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(caught, Signals()...)
	signal.Notify(children, syscall.SIGCHLD)
	for _, stop := range []syscall.Signal{syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU} {
		if !ownProcess().ignores(stop) { // signal.Ignored doesn't know it for these
			signal.Notify(make(chan os.Signal, 1), stop)
		}
	}
	adoptOrphans()

	var first order
	if s.orders.Decode(&first) != nil || first.Deadline.Terminate <= sharedClock() {
		return report{End: &endReport{Expired: true}}
	}
	s.grace, s.deadline = first.Start.Grace, *first.Deadline
	if len(caught) > 0 { // The command has missed a signal to the group.
		return report{End: &endReport{Code: SignalCode(<-caught)}}
	}
	if err := s.startCommand(path, args, first.Start.OwnGroup); err != nil {
		errno := syscall.EINVAL
		errors.As(err, &errno)
		return report{StartError: errno, End: &endReport{}}
	}
	_ = s.reports.Encode(report{Command: s.command}) // If the parent is gone, its orders end too.
	s.watch(children)
	return report{End: &s.end}
}

// startCommand also moves the supervisor into a session of its own, out of reach of Ctrl-Z and of a
// SIGKILL to the parent's group. If one of these moves fails, the supervisor merely stays in reach.
func (s *supervisor) startCommand(path string, args []string, ownGroup bool) (err error) {
	attributes := &syscall.SysProcAttr{Setpgid: true}
	dieWithParent(attributes)
	switch {
	case ownGroup:
		_, _ = syscall.Setsid()
	case s.callers == 0: // The group lies outside this PID namespace, so it can only be inherited.
		attributes.Setpgid = false
		defer func() { _, _ = syscall.Setsid() }()
	default:
		// The command has to inherit the session, so only the group can be left before. The leader
		// of a group can't begin a session, hence the short return.
		attributes.Pgid = s.callers
		_ = syscall.Setpgid(0, 0)
		defer func() {
			_ = syscall.Setpgid(0, s.callers)
			_, _ = syscall.Setsid()
		}()
	}
	s.command, err = syscall.ForkExec(path, args, &syscall.ProcAttr{Env: os.Environ(), Files: []uintptr{0, 1, 2}, Sys: attributes})
	if ownGroup {
		s.family.group = s.command
	}
	return err
}

// rechecks are the pauses between two looks at a job that is ending.
var rechecks = backoff.Policy{Min: 5 * time.Millisecond, Max: 250 * time.Millisecond}

// watch returns when the job has ended.
func (s *supervisor) watch(children <-chan os.Signal) {
	orders := make(chan order)
	go func(to chan<- order) {
		defer close(to)
		for {
			var o order
			if s.orders.Decode(&o) != nil {
				return
			}
			to <- o
		}
	}(orders)
	var surveys <-chan time.Time
	if surveyInterval > 0 {
		surveys = time.Tick(surveyInterval)
	}
	for recheck := rechecks.Min; s.reap(); {
		pause, exits := s.enforce(), children
		if pause == never || s.exited && surveyInterval > 0 {
			// Look again and again: a process may fork just before it is killed, and one that isn't
			// a child exits without notice. SIGCHLD is no help, because ps causes it too.
			pause, recheck, exits = min(pause, recheck), rechecks.After(recheck), nil
		}
		select {
		case o, ok := <-orders:
			if !ok { // The parent was killed.
				orders, s.killAt = nil, 0
			}
			s.obey(o)
		case <-surveys:
			s.family.members()
		case <-exits:
		case <-time.After(pause):
		}
	}
}

// reap collects the children that have exited, and reports whether the job still has a process.
func (s *supervisor) reap() bool {
	exitedBefore := s.exited
	for {
		var status syscall.WaitStatus
		id, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil)
		if id == s.command && !s.exited {
			s.exited, s.end.Code = true, status.ExitStatus()
			if status.Signaled() {
				s.end.Code = SignalCode(status.Signal())
			}
		}
		if id > 0 || errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil && (surveyInterval == 0 || len(s.family.members()) == 0) {
			return false
		}
		if s.exited && !exitedBefore {
			_ = s.reports.Encode(report{}) // If the parent is gone, its orders end too.
		}
		return true
	}
}

// enforce sends the signals that are due, and returns the time until the next one: never after
// SIGKILL.
func (s *supervisor) enforce() time.Duration {
	now := sharedClock()
	if !s.end.Expired && now >= s.deadline.Terminate {
		s.end.Expired, s.killAt = true, min(s.killAt, s.deadline.Kill)
		s.ask(syscall.SIGTERM, everybody)
	}
	next := min(s.killAt, s.deadline.Kill)
	if now >= next {
		s.send(everybody, syscall.SIGKILL)
		return never
	}
	if !s.end.Expired {
		next = min(next, s.deadline.Terminate)
	}
	return next - sharedClock()
}

func (s *supervisor) obey(o order) {
	lacksIt := func(p process) bool { return !o.GroupHasIt || p.group != s.callers }
	switch {
	case o.Deadline != nil:
		s.deadline = *o.Deadline
	case o.Sweep != nil:
		s.sweep(o.Sweep.GroupSignal)
	case slices.Contains(exitSignals, o.Signal):
		s.ask(o.Signal, lacksIt)
	case o.Signal != 0:
		// What SIGUSR1 and SIGUSR2 mean is up to the command, and they would kill most other programs.
		group, _ := unix.Getpgid(s.command) // -1 after it has exited
		s.send(func(p process) bool { return p.group == group && lacksIt(p) }, o.Signal)
	}
}

// sweep begins the grace period of the processes that the command has left behind. Those that were
// asked to exit a moment ago are probably cleaning up, which another signal would cut short.
func (s *supervisor) sweep(groupSignal syscall.Signal) {
	now := sharedClock()
	s.killAt = min(s.killAt, now+min(s.grace, never-now))
	if slices.Contains(exitSignals, groupSignal) {
		s.asked, s.askedAt = groupSignal, now
	}
	switch asked := s.asked; {
	case asked == 0 || now-s.askedAt > s.grace:
		s.ask(syscall.SIGTERM, everybody)
	case asked != syscall.SIGTERM: // What a script starts with & ignores Ctrl-C.
		s.ask(syscall.SIGTERM, func(p process) bool { return p.ignores(asked) })
	}
}

// ask sends a signal that asks to exit, and continues suspended processes so that they can.
func (s *supervisor) ask(sig syscall.Signal, to func(process) bool) {
	s.asked, s.askedAt = sig, sharedClock()
	s.send(to, sig, syscall.SIGCONT)
}

func everybody(process) bool { return true }

// send signals parents before their children, so that a script doesn't go on to its next step.
func (s *supervisor) send(to func(process) bool, signals ...syscall.Signal) {
	members := s.family.members()
	if !s.exited && !slices.ContainsFunc(members, func(p process) bool { return p.id == s.command }) {
		group, _ := unix.Getpgid(s.command) // The processes could not be listed.
		members = append(members, process{id: s.command, group: group})
	}
	// A signal to the job's own group also reaches processes that were forked after the listing.
	inGroup := s.family.inGroup
	wholeGroup := slices.ContainsFunc(members, inGroup) && !slices.ContainsFunc(members, func(p process) bool { return inGroup(p) && !to(p) })
	for _, sig := range signals {
		if wholeGroup {
			_ = syscall.Kill(-s.family.group, sig) // All may have exited.
		}
		for _, p := range members {
			if to(p) && (!wholeGroup || !inGroup(p)) {
				_ = syscall.Kill(p.id, sig) // It may have exited, or belong to another user.
			}
		}
	}
}

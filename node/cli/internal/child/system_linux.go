package child

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// surveyInterval is 0, because orphans become children of the supervisor and need not be remembered.
const surveyInterval = 0

// adoptOrphans makes this process the parent of each descendant whose own parent exits.
func adoptOrphans() {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) // Linux has it since version 3.4.
}

// dieWithParent kills the command if the supervisor is killed. It depends on the starting thread,
// which during the initialization of packages is the main thread.
func dieWithParent(attributes *syscall.SysProcAttr) { attributes.Pdeathsig = syscall.SIGKILL }

// ownProgram returns a path that works even after an upgrade has replaced the program's file.
func ownProgram() (string, error) {
	const self = "/proc/self/exe"
	if _, err := os.Stat(self); err != nil {
		return exec.LookPath(os.Args[0])
	}
	return self, nil
}

func ownProcess() process {
	stat, _ := os.ReadFile("/proc/self/stat") // Without /proc nothing is known.
	p, _ := parseStat(string(stat))
	return p
}

// listProcesses returns nothing if /proc is missing or belongs to another PID namespace, whose ids
// would name other processes. It includes zombies, because the other threads of one may still run.
func listProcesses() []process {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return nil
	}
	entries, _ := os.ReadDir("/proc") // It returns what it could read.
	var all []process
	for _, entry := range entries {
		if name := entry.Name(); name[0] >= '1' && name[0] <= '9' {
			stat, _ := os.ReadFile("/proc/" + name + "/stat") // It may have exited.
			if p, ok := parseStat(string(stat)); ok {
				all = append(all, p)
			}
		}
	}
	return all
}

// parseStat reads the format of proc_pid_stat(5). The second field is the program's name in
// parentheses, which may contain anything.
func parseStat(stat string) (process, bool) {
	const first, parent, group, started, ignored = 3, 4, 5, 22, 33 // the numbers of fields
	id, _, _ := strings.Cut(stat, " ")
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(fields) <= ignored-first {
		return process{}, false
	}
	p, ok := newProcess(id, fields[parent-first], fields[group-first], fields[started-first])
	p.ignored, _ = strconv.ParseUint(fields[ignored-first], 10, 64) // 0 means unknown
	return p, ok
}

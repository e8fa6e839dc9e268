//go:build unix

package child

import (
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// process is a row of the system's table of processes.
type process struct {
	id, parent, group int
	started           string // tells it from a later process with the same id
	ignored           uint64 // has bit n-1 for signal n; 0 if unknown
}

func (p process) ignores(s syscall.Signal) bool { return p.ignored&(1<<(s-1)) != 0 }

// family finds the descendants of a process. It remembers them, so that it still finds a process
// whose parent has exited.
type family struct {
	root  int
	group int // a process group whose members all belong to the family; 0 if there is none
	list  func() []process
	known map[int]string // the start of each member, by id
}

func (f *family) inGroup(p process) bool { return f.group != 0 && p.group == f.group }

// members returns the family without its root, parents before their children.
func (f *family) members() []process {
	all := f.list()
	if len(all) == 0 {
		return nil // The listing has failed, which is no reason to forget anybody.
	}
	children := map[int][]process{}
	for _, p := range all {
		children[p.parent] = append(children[p.parent], p)
	}
	var members []process
	known := map[int]string{}
	var add func(process)
	add = func(p process) {
		if _, added := known[p.id]; added || p.id == f.root {
			return
		}
		members, known[p.id] = append(members, p), p.started
		for _, child := range children[p.id] {
			add(child)
		}
	}
	for _, p := range children[f.root] {
		add(p)
	}
	for _, p := range all { // the orphans
		if started, ok := f.known[p.id]; f.inGroup(p) || ok && started == p.started {
			add(p)
		}
	}
	if !slices.ContainsFunc(members, f.inGroup) {
		f.group = 0 // The system may give the number to another group.
	}
	f.known = known
	return members
}

// listWithPS returns the processes that haven't exited, or nothing if ps fails.
func listWithPS() []process {
	ps := exec.Command("/bin/ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid=", "-o", "state=", "-o", "lstart=")
	ps.Env = []string{"LC_ALL=C", "TZ=UTC"}
	out, err := ps.Output()
	if err != nil {
		return nil
	}
	var all []process
	for line := range strings.Lines(string(out)) {
		if p, ok := parsePS(line); ok && p.id != ps.Process.Pid {
			all = append(all, p)
		}
	}
	return all
}

func parsePS(line string) (process, bool) {
	fields := strings.Fields(line)
	if len(fields) < 5 || fields[3][0] == 'Z' {
		return process{}, false
	}
	return newProcess(fields[0], fields[1], fields[2], strings.Join(fields[4:], " "))
}

// newProcess refuses ids below 1, which would mean many processes to kill(2).
func newProcess(id, parent, group, started string) (process, bool) {
	p := process{started: started}
	var errs [3]error
	p.id, errs[0] = strconv.Atoi(id)
	p.parent, errs[1] = strconv.Atoi(parent)
	p.group, errs[2] = strconv.Atoi(group)
	return p, errs == [3]error{} && p.id > 0
}

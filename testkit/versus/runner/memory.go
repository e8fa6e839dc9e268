package runner

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// ResidentMB returns the memory that a process has in RAM. It needs Linux.
func ResidentMB(process int) (float64, error) { return statusMB(process, "VmRSS") }

// Memory is the peak of the largest of some processes, in MB.
type Memory struct {
	// OwnMB is anonymous memory, which the system can't take back.
	OwnMB float64 `json:"memory_mb,omitempty"`
	// ResidentMB also counts the pages of the system's file cache that the process has mapped.
	ResidentMB float64 `json:"resident_mb,omitempty"`
}

// Max returns the higher of each figure.
func (m Memory) Max(o Memory) Memory {
	return Memory{max(m.OwnMB, o.OwnMB), max(m.ResidentMB, o.ResidentMB)}
}

// WatchMemory returns the peak of processes while f runs, or zeros on other systems than Linux. Linux
// keeps only the resident peak, since the start of a process, so the other one is sampled.
func WatchMemory(processes []int, f func()) (peak Memory) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	ticks := time.NewTicker(50 * time.Millisecond)
	defer ticks.Stop()
	for running := true; running; {
		select {
		case <-done:
			running = false
		case <-ticks.C:
		}
		for _, p := range processes {
			own, _ := statusMB(p, "RssAnon")
			resident, _ := statusMB(p, "VmHWM")
			peak = peak.Max(Memory{own, resident})
		}
	}
	return peak
}

func statusMB(process int, name string) (float64, error) {
	file := fmt.Sprintf("/proc/%d/status", process)
	kib, err := strconv.ParseFloat(strings.TrimSuffix(procField(file, name), " kB"), 64)
	if err != nil {
		return 0, fmt.Errorf("%s has no %s", file, name)
	}
	return kib * 1024 / 1e6, nil
}

package runner

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// tick is the unit of the times in /proc/<pid>/stat.
const tick = 10 * time.Millisecond

// CPU returns the processor time of processes and their children, also of children that have ended.
// It returns 0 on other systems than Linux.
func CPU(processes []int) (sum time.Duration) {
	for id, p := range processTimes() {
		if slices.Contains(processes, id) || slices.Contains(processes, p.parent) {
			seconds, _ := CPUSeconds(id)
			sum += time.Duration(seconds*float64(time.Second)) + time.Duration(p.endedTicks)*tick
		}
	}
	return sum
}

// CPUSeconds returns the processor time of all threads. Unlike /proc/<pid>/stat,
// schedstat counts nanoseconds.
func CPUSeconds(process int) (float64, error) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", process)) // the pattern is valid
	if len(files) == 0 {
		return 0, errors.New("no /proc/<pid>/task/<tid>/schedstat: this case needs Linux")
	}
	sum := 0.0
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			continue // the thread has ended
		}
		nanoseconds, err := strconv.ParseFloat(strings.Fields(string(b))[0], 64)
		if err != nil {
			return 0, err
		}
		sum += nanoseconds / 1e9
	}
	return sum, nil
}

// OwnCPU returns the user and system time that this process has used.
func OwnCPU() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		panic(err) // only for invalid arguments
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

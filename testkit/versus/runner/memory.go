package runner

import (
	"fmt"
	"strconv"
	"strings"
)

// ResidentMB returns the memory that a process has in RAM. It needs Linux.
func ResidentMB(process int) (float64, error) { return statusMB(process, "VmRSS") }

// PeakMB returns the highest [ResidentMB] since the process began.
func PeakMB(process int) (float64, error) { return statusMB(process, "VmHWM") }

func statusMB(process int, name string) (float64, error) {
	file := fmt.Sprintf("/proc/%d/status", process)
	kib, err := strconv.ParseFloat(strings.TrimSuffix(procField(file, name), " kB"), 64)
	if err != nil {
		return 0, fmt.Errorf("%s has no %s", file, name)
	}
	return kib * 1024 / 1e6, nil
}

//go:build unix && !linux

package child

import (
	"os"
	"syscall"
	"time"
)

// surveyInterval is how often the supervisor looks for new processes, to know them once they are orphans.
const surveyInterval = time.Second

func adoptOrphans() {}

func dieWithParent(*syscall.SysProcAttr) {}

func ownProgram() (string, error) { return os.Executable() }

func ownProcess() process { return process{id: os.Getpid()} }

func listProcesses() []process { return listWithPS() }

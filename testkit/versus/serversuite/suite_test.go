package serversuite

import (
	"os"
	"testing"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

func TestFiguresOfAProcess(t *testing.T) {
	if _, err := os.Stat("/proc/self/schedstat"); err != nil {
		t.Skip("needs Linux: ", err)
	}
	if mb, err := runner.ResidentMB(os.Getpid()); err != nil || mb < 1 || mb > 10_000 {
		t.Errorf("%v MB, %v", mb, err)
	}
	if seconds, err := runner.CPUSeconds(os.Getpid()); err != nil || seconds <= 0 {
		t.Errorf("%v s, %v", seconds, err)
	}
}

func TestArgumentsNameAllNodes(t *testing.T) {
	addresses := []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4", "127.0.0.1:5", "127.0.0.1:6"}
	for name, p := range programs {
		arguments, err := p.arguments(t.TempDir(), addresses)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		for i, args := range arguments {
			if len(args) == 0 {
				t.Errorf("%s: node %d has no arguments", name, i)
			}
		}
	}
}

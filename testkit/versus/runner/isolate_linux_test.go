package runner

import (
	"os/exec"
	"strings"
	"testing"
)

func TestAnIsolatedProcessHasNoRoute(t *testing.T) {
	c := exec.Command("cat", "/proc/self/net/route")
	if err := isolate(c); err != nil {
		t.Fatal(err)
	}
	var routes strings.Builder
	c.Stdout = &routes
	if err := c.Start(); err != nil {
		t.Skipf("this machine allows no network namespace: %v", err)
	}
	if err := c.Wait(); err != nil || strings.Count(routes.String(), "\n") > 1 { // the heading
		t.Errorf("%v; routes:\n%s", err, routes.String())
	}
}

//go:build long && unix

package e2e

import (
	"net/http"
	"path/filepath"
	"testing"
	"time"
)

// TestPartsStartApart starts the programs of the manual as three processes, 20 s apart: for the first time, and again
// after all were killed. Each node comes first, second and last once. The clusters run side by side and share the pauses.
func TestPartsStartApart(t *testing.T) {
	t.Parallel()
	const apart = 20 * time.Second
	bin := buildOutside(t, "node/examples/counter", "node/examples/members", "node/examples/kv", "node/e2e/testdata/pingpong")
	checks := map[string]func(*cluster) func(){
		"counter": func(c *cluster) func() {
			counts := countChecker(t)
			return func() { counts(c.members[0]) }
		},
		"kv": func(c *cluster) func() {
			value := ""
			return func() {
				c.awaitRing(c.members...)
				for _, m := range c.members {
					if got := m.awaitKV(http.MethodGet, "/keys/tea", ""); got != value {
						t.Fatalf("node %d has %q, want %q", m.id, got, value)
					}
					value += "+"
					m.awaitKV(http.MethodPut, "/keys/tea", value)
				}
			}
		},
	}
	lines := map[string]string{"counter": `value: *\d+ +<nil>`, "members": `map\[1:true 2:true 3:true\] <nil>`, "pingpong": `3 answers <nil>`}

	type trial struct {
		*cluster
		program string
		order   [3]int
		check   func()
	}
	var trials []trial
	for _, program := range []string{"counter", "members", "kv", "pingpong"} {
		for _, order := range [][3]int{{0, 1, 2}, {1, 2, 0}, {2, 0, 1}} {
			next := trial{cluster: newCluster(t, 3), program: program, order: order}
			if check := checks[program]; check != nil {
				next.check = check(next.cluster)
			}
			trials = append(trials, next)
		}
	}
	for range 2 {
		for wave := range 3 {
			if wave > 0 {
				<-time.After(apart) // the pause is the input of this test
			}
			for _, trial := range trials {
				trial.members[trial.order[wave]].runPart(filepath.Join(bin, trial.program))
			}
		}
		for _, trial := range trials {
			if line := lines[trial.program]; line != "" {
				for _, m := range trial.members {
					trial.awaitOutput(line, m)
				}
			}
			if trial.check != nil {
				trial.check()
			}
			for _, m := range trial.members {
				select {
				case <-m.ended:
					t.Fatalf("%s in the order %v: node %d has ended", trial.program, trial.order, m.id)
				default:
					m.kill()
				}
			}
		}
	}
}

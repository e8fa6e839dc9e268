//go:build long

package drawn

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"testing"
)

var recording = flag.Bool("workloads.record", false, "record the figures of the rows that run")

// foundMixes are the mixes in which TestDrawnWorkloads has found a regression. It compares only with the last release, so without these rows
// they could get a little worse with each one. Add a mix here when you have mended its cause, or accepted it as a price.
var foundMixes = map[string]uint64{
	"consumer-call-hangs":            10,    // it must not enlarge the pages
	"bursts-after-a-surge":           36,    // they must not be refused
	"uneven-calls-tight-timeout":     7093,  // larger pages serve more, but some are repeated
	"writers-wait-for-a-follower":    9069,  // a healthy one stays in sync
	"quiet-beside-bursts":            9118,  // the bursts must not fill the link's queue each time
	"surge-with-pausing-processes":   11017, // the windows grow, and admitted appends time out
	"distant-pausing-follower":       11129, // it is left behind, which halves the writers' times
	"readers-beside-a-burst":         12098,
	"slow-consumer-restarts":         12102, // its pages begin small again, and the retention overtakes it
	"burst-with-a-slow-follower":     12126, // that finishes just after the timeout
	"slow-disk-that-could-keep-pace": 12518, // it is left out
}

// row is stored with its mix, so that it stays the same when the drawing changes.
type row struct {
	Mix   Mix
	Takes []Result
}

// TestWorkloads compares the found mixes with their records, by the same rule as TestDrawnWorkloads.
func TestWorkloads(t *testing.T) {
	now := workingTree(t)
	for name, seed := range foundMixes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file, r := filepath.Join("testdata", "workloads", name+".json"), row{Mix: draw(seed)}
			text, err := os.ReadFile(file)
			if err == nil {
				r = row{}
				must(t, json.Unmarshal(text, &r))
			} else if !*recording {
				t.Fatalf("%v: record the row with -workloads.record", err)
			}
			if *recording {
				r.record(t, file, now)
			}
			compare(t, r.Mix, func(mix Mix) Result { return r.Takes[mix.Take%len(r.Takes)] }, now)
		})
	}
}

func (r *row) record(t *testing.T, file string, now version) {
	r.Takes = nil
	for mix := r.Mix; mix.Take < *takes; mix.Take++ {
		r.Takes = append(r.Takes, now.run(t, mix))
	}
	text, err := json.MarshalIndent(r, "", "  ")
	must(t, err)
	must(t, os.MkdirAll(filepath.Dir(file), 0o755))
	must(t, os.WriteFile(file, append(text, '\n'), 0o644))
}

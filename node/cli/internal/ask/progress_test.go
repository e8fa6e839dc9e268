//go:build long

package ask

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestProgressShowsOnceASecondAndLeavesNothing(t *testing.T) {
	var out strings.Builder
	var now time.Time
	p := &progress{out: &out, unit: "line", now: func() time.Time { return now }, total: 4 << 20}
	for range 3 {
		now = now.Add(600 * time.Millisecond)
		fmt.Fprintln(p, strings.Repeat("x", 1<<20))
	}
	p.end()
	p.end()
	if want := eraseLine + "2 lines, 2.0 MiB (50 %)" + eraseLine; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

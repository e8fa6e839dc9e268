package await_test

import (
	"flag"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// skipper notes a skip instead of ending the test.
type skipper struct {
	testing.TB
	skipped bool
}

func (s *skipper) Skip(...any) { s.skipped = true }

// tagged is true in a build with the tag "long".
var tagged bool

func TestWhichTestsRun(t *testing.T) {
	for _, c := range []struct {
		setting, run, short string
		medium, long        bool
		size                int
	}{
		{"", "", "false", tagged, tagged, map[bool]int{false: 1, true: 9}[tagged]},
		{"medium", "", "false", true, false, 9},
		{"1", "", "false", true, true, 9},
		{"", "TestX", "false", true, true, 9},
		{"1", "TestX", "true", false, false, 1},
	} {
		t.Setenv("RIVVEN_LONG_TESTS", c.setting)
		setFlag(t, "test.run", c.run)
		setFlag(t, "test.short", c.short)
		medium, long := &skipper{TB: t}, &skipper{TB: t}
		await.Medium(medium)
		await.Long(long)
		if full := await.ScaleLong(false, true); full != c.long {
			t.Errorf("%+v: ScaleLong chooses the full size: %v", c, full)
		}
		if size := await.Scale(1, 9); medium.skipped == c.medium || long.skipped == c.long || size != c.size {
			t.Errorf("%+v: skipped medium %v, skipped long %v, size %d", c, medium.skipped, long.skipped, size)
		}
	}
}

func setFlag(t *testing.T, name, value string) {
	t.Helper()
	set := func(value string) {
		if err := flag.Set(name, value); err != nil {
			t.Fatal(err)
		}
	}
	before := flag.Lookup(name).Value.String()
	t.Cleanup(func() { set(before) })
	set(value)
}

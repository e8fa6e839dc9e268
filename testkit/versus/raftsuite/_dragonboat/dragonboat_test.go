package raftsuite

import "testing"

// A stopped dragonboat replica starts again with its log, and each group commits.
func TestDragonboat(t *testing.T) {
	if testing.Short() {
		t.Skip("three replicas on disk: skipped with -short")
	}
	const groups = 2
	c, err := openDragonboat(t.Context(), t.TempDir(), setup{groups: groups, timers: shortTimers})
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	leaders, err := ready(t.Context(), c, groups)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.stop(leaders[0]); err != nil {
		t.Fatal(err)
	}
	if _, err := first(t.Context(), survivors(leaders[0]), writer(c)); err != nil {
		t.Fatal(err)
	}
	if err := c.start(t.Context(), leaders[0]); err != nil {
		t.Fatal(err)
	}
	if err := level(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	if c.applied(0) == 0 {
		t.Error("nothing was applied")
	}
}

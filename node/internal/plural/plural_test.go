package plural

import "testing"

func TestOf(t *testing.T) {
	for n, want := range []string{"0 nodes", "1 node", "2 nodes"} {
		if got := Of(n, "node"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

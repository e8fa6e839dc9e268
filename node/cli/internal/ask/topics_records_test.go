//go:build long

package ask

import "testing"

func TestKeysThatLookAlikeAreShownApart(t *testing.T) {
	for key, want := range map[string]string{"alice": "alice", "alice ": `"alice "`, "alice\u200b": `"alice\u200b"`, "שם": "שם"} {
		if got := shownName([]byte(key)); got != want {
			t.Errorf("%q is shown as %s, want %s", key, got, want)
		}
	}
}

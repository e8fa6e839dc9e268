package access

import (
	"slices"
	"strings"
	"testing"
)

func TestKeyRolesInTokenFiles(t *testing.T) {
	for role, want := range map[Role]Keys{
		"keys:jobs/,locks/a":      {Prefixes: []string{"jobs/", "locks/a"}, Writable: true},
		"read-only+keys:a%20b%2C": {Prefixes: []string{"a b,"}},
		"keys:read-only+keys:#ü":  {Prefixes: []string{"read-only+keys:#ü"}, Writable: true},
	} {
		entries, _, err := parseTokens([]byte(role + " bob s3cret"))
		if err != nil {
			t.Fatalf("%s: %v", role, err)
		}
		got, limited := entries[0].principal.Role.Keys()
		if !limited || got.Writable != want.Writable || !slices.Equal(got.Prefixes, want.Prefixes) {
			t.Errorf("%s is limited to %+v, want %+v", role, got, want)
		}
		first := want.Prefixes[0]
		if !got.Contains(first) || !got.Contains(first+"x") || got.Contains(first[:len(first)-1]) || got.Contains("") {
			t.Errorf("%s contains the wrong keys", role)
		}
	}
	for text, want := range map[string]string{
		"keys: bob x":          "prefix is empty",
		"keys:a/, bob x":       "prefix is empty",
		"keys:a/* bob x":       "no pattern",
		"keys:cluster bob x":   "own keys",
		"keys:50% bob x":       "write %25",
		"keys:a%0A bob x":      "invisible",
		"keys:a/, b/ bob x":    "it has 4 words",
		"keys:jobs/":           "doesn't look like a token",
		"keys bob x":           "keys:PREFIX",
		"admin+keys:a bob x":   "keys:PREFIX",
		"keys+states:a/ bob x": "keys:PREFIX",

		"keys:k" + strings.Repeat(",k", 64) + " bob x": "65 prefixes",
		"keys:" + strings.Repeat("k", 257) + " bob x":  "257 bytes",
	} {
		if _, _, err := parseTokens([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v, want %q", text, err, want)
		}
	}
}

func FuzzKeyRolesGrantNothingElse(f *testing.F) {
	f.Add(false, "jobs/", "a, b%#")
	f.Add(true, "cart", "+states")
	f.Fuzz(func(t *testing.T, readOnly bool, a, b string) {
		_, _, _ = parseTokens([]byte("keys:" + a + " bob x"))
		role, err := KeyRole(readOnly, []string{a, b})
		if err != nil {
			return
		}
		_, line := NewToken(Principal{"bob", role})
		if entries, _, err := parseTokens([]byte(line)); err != nil || entries[0].principal.Role != role {
			t.Errorf("%q is read as %+v, %v", line, entries, err)
		}
		if keys, limited := role.Keys(); !limited || keys.Writable == readOnly || !slices.Equal(keys.Prefixes, []string{a, b}) {
			t.Errorf("%s is limited to %+v", role, keys)
		}
		if role.Allows(ReadOnly) || role.Permits(Describe, a) || role.Permits(ReadStates, b) {
			t.Errorf("%s allows more than was asked for", role)
		}
	})
}

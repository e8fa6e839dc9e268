package access

import (
	"slices"
	"strings"
	"testing"
)

func TestWhatRolesMayDo(t *testing.T) {
	for _, c := range []struct {
		role         Role
		cart, order  []Permission
		reads, admin bool
	}{
		{"admin", []Permission{Describe, Watch, Call, ReadStates}, []Permission{Describe, Watch, Call, ReadStates}, true, true},
		{"read-only", []Permission{Describe}, []Permission{Describe}, true, false},
		{"read-only+states", []Permission{Describe, Watch, ReadStates}, []Permission{Describe, Watch, ReadStates}, true, false},
		{"read-only:cart", []Permission{Describe, Watch}, nil, false, false},
		{"read-only+states:cart", []Permission{Describe, Watch, ReadStates}, nil, false, false},
		{"caller:orders,Order,cart", []Permission{Describe, Watch, Call}, nil, false, false},
		{"caller+states:order", nil, []Permission{Describe, Watch, Call, ReadStates}, false, false},
	} {
		entries, _, err := parseTokens([]byte(c.role + " bob s3cret"))
		if err != nil {
			t.Fatalf("%s: %v", c.role, err)
		}
		role := entries[0].principal.Role
		for kind, want := range map[string][]Permission{"cart": c.cart, "order": c.order} {
			got := slices.DeleteFunc([]Permission{Describe, Watch, Call, ReadStates}, func(p Permission) bool { return !role.Permits(p, kind) })
			if !slices.Equal(got, want) {
				t.Errorf("%s has the permissions %v for %s, want %v", role, got, kind, want)
			}
		}
		if role.Allows(ReadOnly) != c.reads || role.Allows(Admin) != c.admin {
			t.Errorf("%s may read the cluster: %t, and change it: %t", role, role.Allows(ReadOnly), role.Allows(Admin))
		}
	}
	if Role("").Permits(Describe, "") || Role("root:cart").Permits(Describe, "cart") {
		t.Error("an unknown role has a permission")
	}
}

func TestFaultyRolesAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"caller bob x":                "needs kinds",
		"caller: bob x":               `kind ""`,
		"caller:* bob x":              `kind "*"`,
		"caller:cart, order x":        "without spaces",
		"caller:cart, order bob x":    "it has 4 words",
		"read-only:cart+states bob x": `kind "cart+states"`,
		"read-only+state bob x":       `role "read-only+state"`,
		"admin:cart bob x":            "allows everything",
		"admin+states bob x":          "allows everything",
		"caller:cart":                 "doesn't look like a token",
		"caller+states:cart #bob x":   "doesn't look like a token",
		"read-only+states":            "doesn't look like a token",

		"caller:k" + strings.Repeat(",k", 64) + " bob x": "65 kinds",
	} {
		if _, _, err := parseTokens([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v, want %q", text, err, want)
		}
	}
}

// Earlier versions accept a line of three words only if the first is "admin" or "read-only".
func FuzzLimitedRolesGrantNothingElse(f *testing.F) {
	f.Add("caller", true, "cart,order")
	f.Add("read-only", false, "cart")
	f.Add("admin", false, "cart #")
	f.Fuzz(func(t *testing.T, base string, states bool, list string) {
		_, _, _ = parseTokens([]byte(base + " bob x"))
		kinds := strings.Split(list, ",")
		role, err := Role(base).With(states, kinds)
		if err != nil {
			return
		}
		_, line := NewToken(Principal{"bob", role})
		if words := strings.Fields(line); len(words) != 3 || words[0] == "admin" || words[0] == "read-only" || strings.Contains(line, "#") {
			t.Errorf("an earlier version may accept %q", line)
		}
		if entries, _, err := parseTokens([]byte(line)); err != nil || entries[0].principal.Role != role {
			t.Errorf("%q is read as %+v, %v", line, entries, err)
		}
		if role.Allows(ReadOnly) || role.Permits(Describe, list+"x") || role.Permits(ReadStates, kinds[0]) != states {
			t.Errorf("%s allows more than was asked for", role)
		}
	})
}

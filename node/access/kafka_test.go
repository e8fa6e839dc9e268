package access

import (
	"strings"
	"testing"
)

func TestKafkaRolesReachOnlyTheirPrefixes(t *testing.T) {
	both, err := KafkaRole([]string{"orders."}, []string{"clicks", "views"}, []string{"team a;b,c="})
	if err != nil {
		t.Fatal(err)
	}
	type may struct{ produce, consume, group, manage bool }
	for _, c := range []struct {
		role Role
		name string
		want may
	}{
		{both, "orders.eu", may{produce: true}},
		{both, "orders", may{}},
		{both, "views2", may{consume: true}},
		{both, "team a;b,c=1", may{group: true}},
		{both, "team a", may{}},
		{"kafka:produce=*", "anything", may{produce: true}},
		{"kafka:produce=orders;groups=shop-", "shop-1", may{group: true}},
		{Admin, "anything", may{true, true, true, true}},
		{"kafka:manage=app-", "app-changelog", may{manage: true}},
		{"kafka:produce=*;manage=app-", "apples", may{produce: true}},
		{ReadOnly, "anything", may{}},
		{"read-only+states", "anything", may{}},
		{"keys:produce=a", "a", may{}},
	} {
		_, line := NewToken(Principal{"bob", c.role})
		entries, _, err := parseTokens([]byte(line))
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		role := entries[0].principal.Role
		if got := (may{role.MayProduce(c.name), role.MayConsume(c.name), role.MayUseGroup(c.name), role.MayManage(c.name)}); got != c.want {
			t.Errorf("%s may %+v with %q, want %+v", role, got, c.name, c.want)
		}
	}
}

func TestFaultyKafkaRolesAreRefused(t *testing.T) {
	for role, want := range map[string]string{
		"kafka:":                        "none of",
		"kafka:manage=":                 "is empty",
		"kafka:produce":                 "is empty",
		"kafka:produce=orders*":         "no pattern",
		"kafka:consume=orders":          "needs both",
		"kafka:manage=a;groups=billing": "needs both",
		"kafka:produce=a;admin=b":       "none of",
		"kafka:produce=50%":             "hexadecimal",
	} {
		if _, _, err := parseTokens([]byte(role + " bob x")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", role, err, want)
		}
	}
}

func FuzzKafkaRolesGrantNothingElse(f *testing.F) {
	f.Add("orders", "a;produce=", "x,y")
	f.Fuzz(func(t *testing.T, topic, group, other string) {
		_, _, _ = parseTokens([]byte(kafkaRole + other + " bob x"))
		role, err := KafkaRole(nil, []string{topic}, []string{group})
		if err != nil {
			return
		}
		_, line := NewToken(Principal{"bob", role})
		if entries, _, err := parseTokens([]byte(line)); err != nil || entries[0].principal.Role != role {
			t.Fatalf("%q is read as %+v, %v", line, entries, err)
		}
		_, hasKeys := role.Keys()
		if hasKeys || role.Allows(ReadOnly) || role.Permits(Describe, other) || role.MayProduce(other) || role.MayManage(other) || !role.MayUseGroup(group) ||
			role.MayConsume(other) != (topic == anyName || strings.HasPrefix(other, topic)) {
			t.Errorf("%s allows something else than was asked for", role)
		}
	})
}

package access

import (
	"strings"
	"testing"
)

func TestKafkaRolesReachOnlyTheirNames(t *testing.T) {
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
		{both, "views", may{consume: true}},
		{both, "views2", may{}},
		{both, "views-pii", may{}},
		{both, "team a;b,c=", may{group: true}},
		{both, "team a;b,c=1", may{}},
		{"kafka:produce=orders*", "orders", may{produce: true}},
		{"kafka:produce=orders*", "orders2", may{produce: true}},
		{"kafka:produce=orders*", "order", may{}},
		{"kafka:produce=orders_", "orders_eu", may{produce: true}},
		{"kafka:produce=orders,orders-", "orders.eu", may{}},
		{"kafka:manage=team1", "team10", may{}},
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

func TestGroupsCoverTheirOwnTransactionalIDs(t *testing.T) {
	const process = "-0b5c7f4e-93d1-4c0a-8f27-6a1e5d3b9c42"
	role := Role("kafka:produce=orders;groups=billing,shop-")
	for id, want := range map[string]bool{
		"billing":                     true,
		"billing" + process + "-12":   true,
		"billing-0_3":                 true,
		"shop-anything":               true,
		"shop":                        false,
		"billing-1":                   false,
		"billing-eu":                  false,
		"billing-eu-0_3":              false,
		"billing-eu" + process + "-1": false,
		"billing2" + process + "-1":   false,
		"billing" + process:           false,
		"billing" + process + "-1-eu": false,
		process + "-1":                false,
	} {
		if got := role.MayUseTransactionalID(id); got != want {
			t.Errorf("%s may use %s: %t, want %t", role, id, got, want)
		}
	}
}

func TestFaultyKafkaRolesAreRefused(t *testing.T) {
	for role, want := range map[string]string{
		"kafka:":                        "none of",
		"kafka:manage=":                 "is empty",
		"kafka:produce":                 "is empty",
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
			!role.MayConsume(topic) || role.MayConsume(other) && !strings.HasPrefix(other, strings.TrimSuffix(topic, "*")) {
			t.Errorf("%s allows something else than was asked for", role)
		}
	})
}

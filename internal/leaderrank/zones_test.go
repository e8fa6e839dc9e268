package leaderrank

import "testing"

func TestStoredKeys(t *testing.T) {
	for key, want := range map[string]Target{
		"cluster$leader-zone/cluster": Cluster(), "cluster$leader-zone/kind/cart": Kind("cart"), "cluster$leader-zone/topic/a.b": Topic("a.b"),
	} {
		if got, ok := TargetOf(key); !ok || got != want || want.Key() != key {
			t.Errorf("%s is read as %v (%t), and %v is written as %s", key, got, ok, want, want.Key())
		}
	}
}

func FuzzTargetOf(f *testing.F) {
	for _, key := range []string{"cluster", "kind/cart", ZonePrefix, ZonePrefix + "cluster/", ZonePrefix + "kind", ZonePrefix + "kind/", ZonePrefix + "topic/a/b"} {
		f.Add(key)
	}
	f.Fuzz(func(t *testing.T, key string) {
		if target, ok := TargetOf(key); ok && target.Key() != key {
			t.Errorf("%q is read as %v, whose key is %q", key, target, target.Key())
		}
	})
}

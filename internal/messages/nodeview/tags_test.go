package nodeview

import (
	"maps"
	"strings"
	"testing"
)

func TestStaleViewUndoesNoOtherChange(t *testing.T) {
	change := ReplaceTags{
		Owns: func(tag string) bool { return strings.HasPrefix(tag, "kind.") },
		Tags: map[string]string{"kind.b": "1", "role": "old", "removed": "old"},
	}
	got := change.Apply(map[string]string{"kind.a": "1", "role": "new"})
	if want := (map[string]string{"kind.b": "1", "role": "new"}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

package actors

import (
	"errors"
	"testing"
)

func TestParseID(t *testing.T) {
	want := ID{0: 0xab, 15: 1}
	text := want.String()
	if got, err := ParseID(text); got != want || err != nil {
		t.Errorf("ParseID(%q) = %v, %v", text, got, err)
	}
	for _, bad := range []string{"", text[2:], text + "0", text + "00", "x" + text[1:]} {
		_, err := ParseID(bad)
		if invalid, ok := errors.AsType[*InvalidIDError](err); !ok || invalid.Text != bad {
			t.Errorf("ParseID(%q): %v, want an InvalidIDError", bad, err)
		}
	}
}

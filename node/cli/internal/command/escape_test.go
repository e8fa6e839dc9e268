package command

import (
	"bytes"
	"testing"
)

func TestOnlyColoursOfCellsPass(t *testing.T) {
	var out bytes.Buffer
	a := Program{Out: &out, Color: true}
	err := a.PrintLine(nil, Cell{"dead", Red}.Paint(true)+" \x1b[31m\x1b]0;title\a\xff")
	if want := "\x1b[31mdead\x1b[0m " + `\u001b[31m\u001b]0;title\u0007\xff` + "\n"; out.String() != want {
		t.Errorf("got %q, %v; want %q", out.String(), err, want)
	}
}

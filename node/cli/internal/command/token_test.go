package command

import (
	"os"
	"path/filepath"
	"testing"
)

func TestACommandFollowsItsTokenFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	write := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("first\n")
	source, err := followToken(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range [][2]string{{"", "first"}, {"second\r\n", "second"}, {"two words", "second"}} {
		write(step[0])
		if got, err := source(t.Context()); got != step[1] || err != nil {
			t.Errorf("with %q in the file the token is %q: %v", step[0], got, err)
		}
	}
}

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const profile = `mode: set
example.com/shop/cart.go:3.20,5.3 2 1
example.com/shop/cart.go:7.20,9.3 3 0
example.com/shop/pay/card.go:1.1,2.2 1 0
`

func TestReportNamesWhatNoSeedReached(t *testing.T) {
	var c coverage
	first, err := c.add([]byte(profile), []byte(`{"seed":1,"reached":["paid"],"unreached":["refunded"]}`+"\n"))
	if err != nil || !first {
		t.Fatalf("the first batch: %v, %v", first, err)
	}
	if again, err := c.add([]byte(profile), []byte(`{"seed":2,"reached":["paid"],"unreached":["refunded"]}`+"\n")); err != nil || again {
		t.Errorf("nothing new, and it says %v, %v", again, err)
	}
	if more, err := c.add([]byte("example.com/shop/pay/card.go:1.1,2.2 1 1\n"), nil); err != nil || !more {
		t.Errorf("a new block, and it says %v, %v", more, err)
	}
	var out bytes.Buffer
	c.report(&out)
	for _, want := range []string{"40.0 % of example.com/shop, no seed reached 1 places, such as cart.go:7-9", "100.0 % of example.com/shop/pay\n", `no seed reached "refunded"`} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in:\n%s", want, &out)
		}
	}
	if want := "reached 3 of 6 statements, and 1 of 2 points"; c.String() != want {
		t.Errorf("%s, want %s", &c, want)
	}
	for _, bad := range []string{"nonsense", "a.go:1.2 3"} {
		if _, err := c.add([]byte(bad), nil); err == nil {
			t.Errorf("%q passes as a profile", bad)
		}
	}
}

// Parameters that led to something new are used again, with other seeds; in between there are new ones.
func TestParametersThatReachNewCodeComeAgain(t *testing.T) {
	var c coverage
	take := func(vary uint64, profile string) {
		t.Helper()
		b := batch{vary: vary, files: filepath.Join(t.TempDir(), "b")}
		for suffix, text := range map[string]string{coverSuffix: profile, seedsSuffix: ""} {
			if err := os.WriteFile(b.files+suffix, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := c.take(b); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.parameters(10); got != 10 {
		t.Errorf("first parameters %d", got)
	}
	take(10, "a.go:1.1,2.2 1 1\n")
	if got := c.parameters(20); got != 10 {
		t.Errorf("parameters %d, want those that reached something new", got)
	}
	take(10, "a.go:1.1,2.2 1 1\n")
	if got := c.parameters(30); got != 30 {
		t.Errorf("parameters %d, want new ones in turn", got)
	}
	take(30, "a.go:1.1,2.2 1 1\n")
	for range 4 {
		if got := c.parameters(40); got != 10 && got != 40 {
			t.Errorf("parameters %d, which reached nothing new", got)
		}
	}
}

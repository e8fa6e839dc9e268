package pattern

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestPatternsHaveLimits(t *testing.T) {
	for pattern, want := range map[string]string{
		strings.Repeat("(?:)", 1025): "4100 bytes",
		"(a?b?){1000}":               "steps",
		"a)(b":                       "unexpected )",
		"\xff":                       "UTF-8",
		`[a-z.]{1,249}`:              "<nil>",
	} {
		if _, err := Parse(pattern); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.20q gives %v, want %q", pattern, err, want)
		}
	}
}

func FuzzPattern(f *testing.F) {
	for _, pattern := range []string{"orders", "o|orders", `\Qorders`, "(?i)ORD.*", "(?m)^ord$.*"} {
		f.Add(pattern, "orders")
	}
	f.Fuzz(func(t *testing.T, pattern, name string) {
		whole, err := Parse(pattern)
		if err != nil {
			return
		}
		anchored, err := regexp.Compile(whole)
		if err != nil { // it is nested too deeply, and so covers no topic
			return
		}
		plain := regexp.MustCompile(pattern)
		plain.Longest()
		if want := slices.Equal(plain.FindStringIndex(name), []int{0, len(name)}); anchored.MatchString(name) != want {
			t.Errorf("%q matches all of %q: %v, but %q disagrees", pattern, name, want, whole)
		}
	})
}

package access

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"go.uber.org/zap"
)

func TestOnlyTokensBecomeTokens(t *testing.T) { synctest.Test(t, onlyTokensBecomeTokens) }

func onlyTokensBecomeTokens(t *testing.T) {
	token, line := NewToken(Principal{"a", ReadOnly})
	file := filepath.Join(t.TempDir(), "tokens")
	for _, c := range []struct{ text, valid, invalid string }{
		{"\ufeff# users\r\n" + line, token, "\ufeff"},
		{"\ufeffs3cret\r\n", "s3cret", "\ufeffs3cret"},
		{"\xff\xfes\x003\x00c\x00r\x00e\x00t\x00\r\x00\n\x00", "s3cret", "s3c"},
		{"admin bob Xy#9fLq # until May", "Xy#9fLq", "Xy"},
		{line + "#comment", token, "comment"},
		{"secret", "secret", ""},
		{"//9x+Qm4Zt0p8LwK1vYb2A==\n" + line, "//9x+Qm4Zt0p8LwK1vYb2A==", ""},
	} {
		write(t, file, c.text, 0o600)
		tokens, err := OpenTokens(file, zap.NewNop())
		_, valid := tokens.Authenticate(c.valid)
		_, invalid := tokens.Authenticate(c.invalid)
		if err != nil || !valid || invalid {
			t.Errorf("%q: %v; accepts %q: %t, and %q: %t", c.text, err, c.valid, valid, c.invalid, invalid)
		}
		write(t, file, "# nobody\n", 0o600)
		if _, ok := tokens.Authenticate(c.valid); ok {
			t.Errorf("%q: the last token is valid after its removal", c.text)
		}
	}
	for _, word := range []string{
		"[monitoring]", "monitoring", "on-call", "users:", "---", ";old", "//old", "EOF", "${TOKEN}", "\u200b#x", "\x1a",
		"read-only #bob x", "read-only,bob,s3cret", "role;name;token",
	} {
		write(t, file, line+"\n"+word, 0o600)
		if _, err := OpenTokens(file, zap.NewNop()); err == nil || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("%q: %v, want a fault in line 2", word, err)
		}
	}
}

func FuzzCommentsGrantNothing(f *testing.F) {
	f.Add("\ufeffadmin bob Xy#9 # x")
	f.Fuzz(func(t *testing.T, text string) {
		_, _, _ = parseTokens([]byte(text))
		entries, _, _ := parseTokens([]byte("\ufeff#" + text))
		if len(entries) > 0 && !strings.ContainsAny(text, "\r\n") {
			t.Errorf("the comment %q has a token", text)
		}
	})
}

func TestNumberOfTokensIsLimited(t *testing.T) {
	var file []byte
	for i := range 1000 {
		file = fmt.Appendf(file, "admin a t%d\n", i)
	}
	if entries, _, err := parseTokens(file); len(entries) != 1000 {
		t.Errorf("%d of 1000 tokens: %v", len(entries), err)
	}
	if _, _, err := parseTokens(append(file, "admin a x"...)); err == nil {
		t.Error("1001 tokens are accepted")
	}
}

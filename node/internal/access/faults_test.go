package access

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/signintest"
)

// parseTokens returns the entries of the lines that are well-formed.
func parseTokens(text []byte) (valid []entry, plain bool, _ error) {
	lines, _ := splitLines(textfile.Lines(text))
	wrong := WrongLines{}
	for _, e := range parseEntries(lines, wrong) {
		if wrong[e.line] == nil {
			valid = append(valid, e)
			plain = plain || e.isPlain
		}
	}
	if len(wrong) > 0 {
		return valid, plain, wrong
	}
	return valid, plain, nil
}

func TestAWrongLineCancelsNoRevocation(t *testing.T) {
	const ann, bob = "admin ann a-secret\n", "admin bob b-secret\n"
	for name, c := range map[string]struct{ text, wrong string }{
		"a typo elsewhere":           {ann + "read_only eve e-secret\n", "2"},
		"a comment of C":             {ann + "// " + bob, "2"},
		"a missing CA":               {certificateLine("shop", "deleted.pem", "shop") + ann, "1"},
		"a mistyped narrowing":       {ann + "kafka:prodcue=orders bob b-secret\n", "2"},
		"a narrowing below the line": {ann + bob + "kafka:prodcue=orders bob b-secret\n", "2, 3"},
		"the same token twice":       {bob + ann + "read-only bob b-secret\n", "1, 3"},
		"a wrapped line":             {ann + "read-only bob\nb-secret\n", "2, 3"},
		"a wrapped line with a hash": {ann + "read-only bob\nsha256:" + hashOf("b-secret") + "\n", "2, 3"},
		"a lone word and a typo":     {"b-secret-of-old-times\n" + ann + "admin eve\n", "1, 3"},
		"zeros after a crash":        {ann + "\x00\x00\x00\x00", "2"},
	} {
		synctest.Test(t, func(t *testing.T) {
			running, file := openText(t, ann+bob+"b-secret-of-old-times\n")
			write(t, file, c.text, 0o600)
			started, err := OpenTokens(file, zap.NewNop())
			if IsUnreadable(err) {
				t.Errorf("%s: a node doesn't start: %v", name, err)
			}
			for _, tokens := range []*Tokens{running, started} {
				for token, want := range map[string]string{"a-secret": "ann", "b-secret": "", "b-secret-of-old-times": ""} {
					if got, _ := tokens.Authenticate(token); got.Name != want {
						t.Errorf("%s: %s is the token of %q, want %q", name, token, got.Name, want)
					}
				}
				if wrong, _ := errors.AsType[WrongLines](tokens.Fault()); wrong.Numbers() != c.wrong {
					t.Errorf("%s: got %v, want the lines %s", name, tokens.Fault(), c.wrong)
				}
			}
		})
	}
}

func hashOf(token string) string { return fmt.Sprintf("%x", Secret(token).key.hash) }

func TestAnUnreadableFileCountsForAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tokens, file := openText(t, "admin ann a-secret\n")
		if err := os.Rename(file, file+".away"); err != nil {
			t.Fatal(err)
		}
		expect := func(after time.Duration, want bool) {
			t.Helper()
			<-time.After(after)
			if _, ok := tokens.Authenticate("a-secret"); ok != want {
				t.Errorf("after a further %v, the token is valid: %t", after, ok)
			}
		}
		expect(0, true)
		expect(unreadableTime-time.Second, true)
		expect(time.Second, false)
		if !IsUnreadable(tokens.Fault()) {
			t.Errorf("the fault is %v", tokens.Fault())
		}
		if err := os.Rename(file+".away", file); err != nil {
			t.Fatal(err)
		}
		expect(0, true)
	})
}

func TestADeletedCARevokesOnlyItsClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		company, partner := signintest.NewCA(t, "company"), signintest.NewCA(t, "partner")
		tokens, _ := openText(t, certificateLine("shop", company.File, "shop")+certificateLine("guest", partner.File, "guest"))
		_, shop, _ := shake(t, tokens, company.Issue("shop", time.Hour))
		_, guest, _ := shake(t, tokens, partner.Issue("guest", time.Hour))
		if err := os.RemoveAll(filepath.Dir(partner.File)); err != nil {
			t.Fatal(err)
		}
		<-time.After(caCheckInterval)
		_, hasShop := tokens.Lookup(shop)
		if _, hasGuest := tokens.Lookup(guest); !hasShop || hasGuest {
			t.Errorf("the shop gets in: %t, and the guest: %t", hasShop, hasGuest)
		}
	})
}

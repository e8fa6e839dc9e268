package access

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
)

func TestARequestWhileTheFileIsRewritten(t *testing.T) {
	const ann, bob = "admin ann a-secret\n", "admin bob b-secret\n"
	for name, c := range map[string]struct {
		half, whole string
		after       time.Duration
		want        Role // of bob
	}{
		"empty":                 {"", ann + bob, 749 * time.Millisecond, Admin},
		"one line":              {ann, ann + bob, 0, Admin},
		"half a token":          {ann + "admin bob b-s", ann + bob, 0, Admin},
		"another role":          {"", "read-only bob b-secret\n", 0, ReadOnly},
		"a faulty file":         {"", "admin ann\n" + bob, 0, Admin},
		"revoked":               {"", ann, 0, ""},
		"all revoked":           {"", "", 0, ""},
		"revoked, then faulty":  {ann, "admin ann\n", 0, ""},
		"emptied, faulty later": {"", "admin ann\n", 751 * time.Millisecond, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "tokens")
			rewrite := func(text string) {
				if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			rewrite(ann + bob)
			tokens, err := OpenTokens(file, zap.NewNop())
			if err != nil {
				t.Fatal(err)
			}
			rewrite(c.half)
			began, during := time.Now(), make(chan Principal)
			if _, ok := tokens.Authenticate("a guess"); ok || time.Since(began) > 0 {
				t.Errorf("%s: a guess gets %t after %v", name, ok, time.Since(began))
			}
			go func() {
				p, _ := tokens.Authenticate("b-secret")
				during <- p
			}()
			<-time.After(c.after) // in virtual time
			synctest.Wait()
			rewrite(c.whole)
			first := <-during
			second, _ := tokens.Authenticate("b-secret")
			if first.Role != c.want || second != first || time.Since(began) > 751*time.Millisecond {
				t.Errorf("%s: got %+v and %+v after %v, want the role %q", name, first, second, time.Since(began), c.want)
			}
		})
	}
}

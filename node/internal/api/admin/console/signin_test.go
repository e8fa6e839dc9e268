//go:build long

package console_test

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/signintest"
)

// refuses enters a token, and waits for the reason why it doesn't count.
func (u *user) refuses(token, reason string) {
	u.t.Helper()
	u.fill("#token", token)
	u.Press("Enter")
	u.shows("#refused", reason)
}

func TestTokensOfAnIssuerOverHTTPSInBrowser(t *testing.T) {
	u, issuer := newUser(t), signintest.StartIssuer(t)
	shop := shoptest.StartWithIssuer(t, issuer.URL, issuer.CAFile)
	u.Call("Security.setIgnoreCertificateErrors", map[string]any{"ignore": true}, nil) // the browser lacks the cluster's CA
	u.Open(shop.AdminURL() + "/#/cluster")
	valid := issuer.Token("alice")
	u.refuses(valid[:10]+"\u200b"+valid[10:], "its character 11 is U+200B")
	u.refuses(valid[:20]+"…", "its character 21 is U+2026")
	u.refuses(issuer.BadTokens("alice")["expired"], "expired")
	u.fill("#token", "")
	u.enter(valid)
	u.shows(".nodes", "node1")

	issuer.Rotate()
	u.become(issuer.Token("alice"))
	u.shows(".nodes", "node1")

	issuer.SetLifetime(10 * time.Second)
	u.become(issuer.Token("alice"))
	u.shows("#refused", "expired")
	u.lacks(".nodes", "")
	u.checkErrors("ERR_")
}

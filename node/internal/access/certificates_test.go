package access

import (
	"crypto/x509/pkix"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/access/certsubject"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/signintest"
)

// Two teams have each called their CA "Root CA".
func TestTwoCAsWithOneName(t *testing.T) {
	ours, theirs := signintest.NewCA(t, "Root CA"), signintest.NewCA(t, "Root CA")
	tokens, _ := openText(t, certificateLine("shop", ours.File, "shop")+certificateLine("guest", theirs.File, "guest"))
	if got, _, err := shake(t, tokens, theirs.Issue("shop", time.Hour)); got.Name != "" || err != nil {
		t.Errorf("the other team's certificate is %q: %v", got.Name, err)
	}
	if got, _, err := shake(t, tokens, ours.Issue("shop", time.Hour)); got.Name != "shop" {
		t.Errorf("our certificate is %q: %v", got.Name, err)
	}
}

func TestWorkloadsAreToldApartByTheirAlternativeNames(t *testing.T) {
	ca, other := signintest.NewCA(t, "company"), signintest.NewCA(t, "other")
	spire := pkix.Name{Organization: []string{"SPIRE"}, Country: []string{"US"}}
	var text string
	for name, subject := range map[string]string{
		"shop":   "URI:spiffe://acme.test/shop",
		"stock":  "dns:Stock.acme.test",
		"all":    "O=SPIRE,C=US",
		"guest":  "CN=guest",
		"former": "URI:spiffe://acme.test/former",
	} {
		text += fmt.Sprintf("admin %s cert %q %q\n", name, ca.File, subject)
	}
	tokens, _ := openText(t, strings.ReplaceAll(text, `\\`, `\`)+certificateLine("x", other.File, "x"))
	for _, c := range []struct {
		client       *signintest.Certificate
		want, holder string
	}{
		{ca.IssueNamed(spire, "spiffe://acme.test/shop"), "shop", "URI:spiffe://acme.test/shop"},
		{ca.IssueNamed(spire, "spiffe://acme.test/search"), "", "URI:spiffe://acme.test/search"},
		{ca.IssueNamed(spire, "spiffe://acme.test/shop/2"), "", "URI:spiffe://acme.test/shop/2"},
		{other.IssueNamed(spire, "spiffe://acme.test/shop"), "", "URI:spiffe://acme.test/shop"},
		{ca.IssueNamed(spire), "all", ""},
		{ca.IssueNamed(pkix.Name{}, "stock.ACME.test"), "stock", "DNS:stock.acme.test"},
		{ca.IssueNamed(pkix.Name{}, "a.acme.test", "stock.acme.test"), "stock", ""},
		{ca.IssueNamed(pkix.Name{}, "*.acme.test"), "", ""},
		{ca.IssueNamed(pkix.Name{CommonName: "URI:spiffe://acme.test/shop"}), "", "CN=URI:spiffe://acme.test/shop"},
		{ca.IssueNamed(pkix.Name{CommonName: "guest"}, "urn:a", "urn:b"), "guest", "CN=guest"},
		{ca.IssueNamed(pkix.Name{CommonName: "guest"}, "spiffe://acme.test/former"), "former", "URI:spiffe://acme.test/former"},
	} {
		leaf := c.client.TLS.Leaf
		if got, _, err := shake(t, tokens, c.client); got.Name != c.want || err != nil {
			t.Errorf("%q is %q, want %q: %v", certsubject.Names(leaf), got.Name, c.want, err)
		}
		if holder, err := certsubject.Holder(leaf); holder != c.holder || (err == nil) == (holder == "") {
			t.Errorf("the holder of %q is %q, want %q: %v", certsubject.Names(leaf), holder, c.holder, err)
		}
	}
}

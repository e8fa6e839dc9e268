package access

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/zap"
)

// goldenFolder has a token file that "access create" of release 0.13 has written, and the certificates for its first
// line. It is never rewritten.
const goldenFolder = "testdata/0.13"

func goldenCertificate(t *testing.T, name string) *x509.Certificate {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(goldenFolder, name))
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	return certificate
}

func TestGoldenTokenFileAdmitsItsSubjects(t *testing.T) {
	tokens, err := OpenTokens(filepath.Join(goldenFolder, "tokens"), zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	chain := []*x509.Certificate{goldenCertificate(t, "shop.pem"), goldenCertificate(t, "company-ca.pem")}
	shop, _, _ := tokens.Certificate([][]*x509.Certificate{chain})
	if shop.Name != "shop" || shop.Role != "kafka:produce=orders,orders-" {
		t.Errorf("the certificate belongs to %+v", shop)
	}
	for subject, want := range map[string]Principal{
		"nightly reports": {"reports", "read-only"},
		"billing":         {"billing", "kafka:consume=orders*;groups=billing"},
		"reports":         {},
	} {
		proof := Proof{key: subjectKey(ByOAuth, "https://login.example.com/realms/acme", subject)}
		if got, _ := tokens.Lookup(proof); got != want {
			t.Errorf("the subject %q belongs to %+v, want %+v", subject, got, want)
		}
	}
}

package testkit

import (
	"crypto/x509"
	"testing"

	"github.com/hupe1980/rivven-cluster/testkit/world"
)

func TestRootsVerifyTheCertificatesOfTheirDomain(t *testing.T) {
	roots, first, err := issueCertificate("a", 1, 0)
	if err != nil {
		t.Fatal(err)
	}
	if got := first.Leaf.URIs[0].String(); got != "spiffe://a/node/1" {
		t.Errorf("the certificate names %s", got)
	}
	_, second, err := issueCertificate("a", 1, 1)
	if err != nil || first.Leaf.Equal(second.Leaf) {
		t.Errorf("a renewed certificate equals the one before: %v", err)
	}
	_, other, err := issueCertificate("b", 1, 0)
	if err != nil {
		t.Fatal(err)
	}
	options := x509.VerifyOptions{Roots: roots, CurrentTime: world.Epoch}
	if _, err := second.Leaf.Verify(options); err != nil {
		t.Error(err)
	}
	if _, err := other.Leaf.Verify(options); err == nil {
		t.Error("a certificate of another domain is valid")
	}
}

package enroll

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/remote/certs"
)

func newCA(t *testing.T) *certs.CA {
	t.Helper()
	ca, err := certs.NewCA("prod", time.Now(), 0)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

func issue(t *testing.T, ca *certs.CA, id uint64) *tls.Certificate {
	t.Helper()
	pair, err := ca.IssueNode(id, time.Now(), 0, "node.example", "192.0.2.1")
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

func bundleOf(t *testing.T, ca *certs.CA, id uint64) Bundle {
	t.Helper()
	certificate, key, err := certs.EncodeNode(issue(t, ca, id))
	if err != nil {
		t.Fatal(err)
	}
	return Bundle{CA: ca.CertificatePEM(), Certificate: certificate, Key: key}
}

func TestTokensOpenOnlyTheirBundle(t *testing.T) {
	ca := newCA(t)
	token := NewJoinToken(4, "node1:9094", ca.Certificate)
	seal := func(t *testing.T, with JoinToken, b Bundle) []byte {
		t.Helper()
		sealed, err := with.Seal(b)
		if err != nil {
			t.Fatal(err)
		}
		return sealed
	}
	sealed := seal(t, token, bundleOf(t, ca, 4))
	if _, err := token.Open(sealed); err != nil {
		t.Fatal(err)
	}
	changed := slices.Clone(sealed)
	changed[len(changed)/2] ^= 1
	for name, c := range map[string]struct {
		sealed []byte
		want   string
	}{
		"changed":          {changed, "was not sealed with this token"},
		"cut":              {sealed[:5], "was not sealed with this token"},
		"by another token": {seal(t, NewJoinToken(4, "node1:9094", ca.Certificate), bundleOf(t, ca, 4)), "was not sealed with this token"},
		"another CA":       {seal(t, token, bundleOf(t, newCA(t), 4)), "another CA than the token"},
		"another node":     {seal(t, token, bundleOf(t, ca, 5)), "has the certificate of node 5, and the token is for node 4"},
	} {
		if _, err := token.Open(c.sealed); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	for _, text := range []string{"", "hello", tokenPrefix, tokenPrefix + "AA", tokenPrefix + "!", token.String()[:60], tokenPrefix + strings.Repeat("A", 9000)} {
		if _, err := ParseJoinToken(text); err == nil {
			t.Errorf("%.80q was accepted as a token", text)
		}
	}
}

func TestBundlesExpireAndAreLimited(t *testing.T) {
	var s Bundles
	now := time.Now()
	for i := range MaxBundles {
		if err := s.Put(string(rune('a'+i)), []byte("x"), now, time.Minute); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Put("one more", []byte("x"), now, time.Minute); !errors.Is(err, ErrTooManyBundles) {
		t.Errorf("more than %d bundles: %v", MaxBundles, err)
	}
	later := now.Add(time.Minute + time.Second)
	if _, ok := s.Take("a", later); ok {
		t.Error("a bundle was taken after it had expired")
	}
	if err := s.Put("one more", []byte("x"), later, time.Minute); err != nil {
		t.Errorf("expired bundles count: %v", err)
	}
}

func TestRenewal(t *testing.T) {
	ca := newCA(t)
	present := issue(t, ca, 7)
	var installed *tls.Certificate
	r := NewRenewer(certs.Source{
		Roots:       func() (*x509.CertPool, error) { return ca.Pool(), nil },
		Certificate: func() (*tls.Certificate, error) { return present, nil },
	}, func(certificate, key []byte) error {
		pair, err := tls.X509KeyPair(certificate, key)
		installed = &pair
		return err
	})
	now := time.Now()
	request, err := r.Request(now)
	if err != nil {
		t.Fatal(err)
	}
	der, err := Sign(ca, ca.Pool(), request, now, 0)
	if err != nil {
		t.Fatal(err)
	}

	impostor := *request
	impostor.NodeID = 8
	if _, err := Sign(ca, ca.Pool(), &impostor, now, 0); err == nil || !strings.Contains(err.Error(), "it names node 7, and node 8 was expected") {
		t.Errorf("signed for another node: %v", err)
	}
	other, err := r.Request(now)
	if err != nil {
		t.Fatal(err)
	}
	impostor = *request
	impostor.PublicKey = other.PublicKey
	if _, err := Sign(ca, ca.Pool(), &impostor, now, 0); err == nil {
		t.Error("signed a key that the node did not sign")
	}
	if _, err := r.Install(der, now); !errors.Is(err, ErrNoRequest) {
		t.Errorf("installed a certificate for the key of an earlier request: %v", err)
	}
	foreign := newCA(t)
	public, err := x509.ParsePKIXPublicKey(other.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	if wrong, err := foreign.SignNode(7, public, now, 0); err != nil {
		t.Fatal(err)
	} else if _, err := r.Install(wrong, now); err == nil || installed != nil {
		t.Errorf("installed a certificate of another CA: %v", err)
	}

	if der, err = Sign(ca, ca.Pool(), other, now, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Install(der, now); err != nil || installed == nil {
		t.Fatal(err)
	}
	if hosts := certs.Hosts(installed.Leaf); !slices.Equal(hosts, []string{"node.example", "192.0.2.1"}) {
		t.Errorf("the new certificate is for %q, not for the hosts of the old one", hosts)
	}
}

package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/remote/certs"
)

func TestCheckTLSFilesNamesTheCommands(t *testing.T) {
	dir := t.TempDir()
	c := Config{ID: 4, DataDir: dir}
	c.ensureDefaults(lanHost)
	err := c.CheckTLSFiles(time.Now())
	for _, want := range []string{c.TLS.CA, c.TLS.Cert, c.TLS.Key, "rivven-node tls ca create", "rivven-node tls cert create --id 4 --out " + filepath.Join(dir, "tls")} {
		if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not in %v", want, err)
		}
	}
}

func TestCheckTLSFilesRefusesWhatNoPeerWouldAccept(t *testing.T) {
	now := time.Date(2026, 12, 17, 12, 0, 0, 0, time.UTC)
	authority := func(name string, validity time.Duration) *certs.CA {
		ca, err := certs.NewCA(name, now, validity)
		if err != nil {
			t.Fatal(err)
		}
		return ca
	}
	ca, other, foreign, short := authority("rivven", 0), authority("other", 0), authority("rivven", 0), authority("rivven", time.Hour)
	for name, test := range map[string]struct {
		signer, trusted *certs.CA
		id              uint64
		at              time.Time
		want            string // empty if the certificate is usable
	}{
		"usable":                {ca, ca, 4, now, ""},
		"expired":               {ca, ca, 4, now.Add(certs.DefaultNodeValidity + time.Second), "expired at 2027-12-17T12:00:00Z\nmake a new one with \"rivven-node tls cert create --id 4 --out "},
		"not yet valid":         {ca, ca, 4, now.Add(-time.Hour * 24), "this machine's clock says 2026-12-16T12:00:00Z"},
		"of another node":       {ca, ca, 9, now, "names node 9 of cluster \"rivven\", and this is node 4"},
		"of another cluster":    {other, other, 4, now, "names node 4 of cluster \"other\", and this is node 4 of cluster \"rivven\""},
		"signed by another CA":  {foreign, ca, 4, now, "does not descend from a valid CA"},
		"its CA is short-lived": {short, short, 4, now.Add(2 * time.Hour), "expired at 2026-12-17T13:00:00Z"},
	} {
		t.Run(name, func(t *testing.T) {
			c := Config{ID: 4, DataDir: t.TempDir()}
			c.ensureDefaults(lanHost)
			certificate, err := test.signer.IssueNode(test.id, now, 0)
			if err != nil {
				t.Fatal(err)
			}
			cert, key, err := certs.EncodeNode(certificate)
			if err != nil {
				t.Fatal(err)
			}
			if err := os.MkdirAll(filepath.Dir(c.TLS.CA), 0o700); err != nil {
				t.Fatal(err)
			}
			for path, b := range map[string][]byte{c.TLS.CA: test.trusted.CertificatePEM(), c.TLS.Cert: cert, c.TLS.Key: key} {
				if err := os.WriteFile(path, b, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			err = c.CheckTLSFiles(test.at)
			if test.want == "" {
				if err != nil {
					t.Error(err)
				}
				if w := c.TLSWarnings(test.at); len(w) != 0 {
					t.Errorf("warnings %q", w)
				}
				end := now.Add(certs.DefaultNodeValidity)
				if w := c.TLSWarnings(end.Add(time.Second)); len(w) != 1 || !strings.Contains(w[0], "expired at 2027-12-17T12:00:00Z") {
					t.Errorf("warnings a second after: %q", w)
				}
				if w := c.TLSWarnings(end.Add(-31 * 24 * time.Hour)); len(w) != 0 {
					t.Errorf("warnings 31 days before: %q", w)
				}
				if w := c.TLSWarnings(end.Add(-30 * 24 * time.Hour)); len(w) != 1 || !strings.Contains(w[0], "expires at 2027-12-17T12:00:00Z: renew it with \"rivven-node tls cert renew\"") {
					t.Errorf("warnings 30 days before: %q", w)
				}
				return
			}
			if err == nil || errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), test.want) {
				t.Fatalf("got %v, want %q", err, test.want)
			}
			if w := c.TLSWarnings(now.Add(50 * time.Minute)); test.signer == short && (len(w) != 1 || !strings.Contains(w[0], "its CA expires then, too")) {
				t.Errorf("warnings ten minutes before the CA expires: %q", w)
			}
		})
	}
}

func TestTLSFilesWithByteOrderMarks(t *testing.T) {
	t.Chdir(t.TempDir())
	now := time.Now()
	ca, err := certs.NewCA("rivven", now, 0)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.IssueNode(4, now, 0)
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := certs.EncodeNode(pair)
	caKey, caErr := ca.KeyPEM()
	for name, b := range map[string][]byte{"ca": ca.CertificatePEM(), "ca-key": caKey, "cert": cert, "key": key} {
		err = errors.Join(err, caErr, os.WriteFile(name, append([]byte("\ufeff"), b...), 0o600))
	}
	c := Config{ID: 4, TLS: TLS{CA: "ca", Cert: "cert", Key: "key"}}
	c.ensureDefaults(lanHost)
	source := certs.FromFiles("ca", "cert", "key")
	_, rootsErr := source.Roots()
	_, pairErr := source.Certificate()
	_, caErr = certs.LoadCA("ca", "ca-key")
	if err := errors.Join(err, c.CheckTLSFiles(now), rootsErr, pairErr, caErr); err != nil {
		t.Error(err)
	}
}

package access

import (
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/access/oauth"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/signintest"
)

func openText(t *testing.T, text string) (_ *Tokens, file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "tokens")
	write(t, file, text, 0o600)
	tokens, err := OpenTokens(file, zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	return tokens, file
}

func certificateLine(name, caFile, commonName string) string {
	return fmt.Sprintf("admin %s cert \"%s\" \"%s\"\n", name, caFile, signintest.SubjectOf(commonName))
}

// shake returns what a server finds out about a client with a certificate.
func shake(t *testing.T, tokens *Tokens, client *signintest.Certificate) (Principal, Proof, error) {
	own := signintest.NewCA(t, "server")
	config := &tls.Config{Certificates: []tls.Certificate{own.Issue("node", time.Hour).TLS}}
	tokens.AskForCertificates(config)
	ours, theirs := net.Pipe()
	defer ours.Close()
	go func() {
		defer theirs.Close()
		trust := &tls.Config{RootCAs: own.Pool(), ServerName: "127.0.0.1"}
		tls.Client(theirs, client.Present(trust)).Read(make([]byte, 1))
	}()
	server := tls.Server(ours, config)
	if err := server.Handshake(); err != nil {
		return Principal{}, Proof{}, CertificateRefusal(err)
	}
	principal, proof, _ := tokens.Certificate(server.ConnectionState().VerifiedChains)
	return principal, proof, nil
}

func TestACertificateNeedsItsSubjectAndItsCA(t *testing.T) {
	company, partner := signintest.NewCA(t, "company"), signintest.NewCA(t, "partner")
	sales := company.Intermediate("sales")
	tokens, _ := openText(t, certificateLine("shop", company.File, "shop")+
		certificateLine("guest", partner.File, "guest")+
		certificateLine("any-till", company.File, "till")+
		certificateLine("sales-till", sales.File, "till"))
	for _, c := range []struct {
		what   string
		client *signintest.Certificate
		name   string
		want   error
	}{
		{"its CA", company.Issue("shop", time.Hour), "shop", nil},
		{"an intermediate", sales.Issue("shop", time.Hour), "shop", nil},
		{"the nearest CA", sales.Issue("till", time.Hour), "sales-till", nil},
		{"the CA of another line", partner.Issue("shop", time.Hour), "", nil},
		{"a CA that another CA has named like ours", partner.Intermediate("company").Issue("shop", time.Hour), "", nil},
		{"another subject", company.Issue("shop2", time.Hour), "", nil},
		{"a forged CA", signintest.NewCA(t, "company").Issue("shop", time.Hour), "", ErrForeignCertificate},
		{"a client as a CA", company.Issue("x", time.Hour).Issue("shop", time.Hour), "", ErrForeignCertificate},
		{"expired", company.Issue("shop", -time.Second), "", ErrCertificateExpired},
	} {
		if got, _, err := shake(t, tokens, c.client); got.Name != c.name || !errors.Is(err, c.want) {
			t.Errorf("%s: got %q and %v, want %q and %v", c.what, got.Name, err, c.name, c.want)
		}
	}
	_, proof, _ := shake(t, tokens, company.Issue("shop", 48*time.Hour))
	if proof.Expires != company.TLS.Leaf.NotAfter {
		t.Errorf("a certificate that outlives its CA expires at %v", proof.Expires)
	}
}

func TestAFileOfCAsIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, next, dir := signintest.NewCA(t, "old"), signintest.NewCA(t, "next"), t.TempDir()
		setCAs := func(cas ...*signintest.Certificate) {
			var bundle []byte
			for _, ca := range cas {
				text, _ := os.ReadFile(ca.File)
				bundle = append(bundle, text...)
			}
			write(t, filepath.Join(dir, "cas.pem"), string(bundle), 0o644)
			<-time.After(caCheckInterval)
		}
		setCAs(old)
		write(t, filepath.Join(dir, "tokens"), certificateLine("shop", "cas.pem", "shop"), 0o644)
		tokens, _ := OpenTokens(filepath.Join(dir, "tokens"), zap.NewNop())
		_, open, _ := shake(t, tokens, old.Issue("shop", time.Hour))
		fingerprint := tokens.Fingerprint()

		setCAs(old, next)
		if got, _, err := shake(t, tokens, next.Issue("shop", time.Hour)); got.Name != "shop" {
			t.Errorf("the next CA isn't accepted: %v", err)
		}
		if tokens.Fingerprint() == fingerprint {
			t.Error("nodes with different CAs look alike")
		}
		setCAs()
		if _, ok := tokens.Lookup(open); ok || tokens.Fault() == nil {
			t.Error("an empty file of CAs isn't reported, or still admits a client")
		}
		setCAs(next)
		if _, ok := tokens.Lookup(open); ok || tokens.Fault() != nil {
			t.Errorf("the old CA's client is still valid, or the fault lasts: %v", tokens.Fault())
		}
	})
}

func TestAHandshakeWhileTheFileIsRewritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := signintest.NewCA(t, "company")
		line := certificateLine("shop", ca.File, "shop")
		tokens, file := openText(t, line)
		write(t, file, "", 0o600)
		time.AfterFunc(rewriteTime/2, func() { write(t, file, line, 0o600) })
		if got, _, err := shake(t, tokens, ca.Issue("shop", time.Hour)); got.Name != "shop" {
			t.Errorf("got %q and %v", got.Name, err)
		}
	})
}

func followIssuers(t *testing.T, tokens *Tokens, caFile string) {
	verifier := oauth.NewVerifier(oauth.Config{
		Audiences: []string{signintest.Audience},
		CAFile:    caFile,
		KeysFile:  filepath.Join(t.TempDir(), "keys"),
		Log:       zap.NewNop(),
	})
	t.Cleanup(verifier.Close)
	tokens.FollowIssuers(verifier)
}

func TestATokenNeedsItsSubjectAndItsIssuer(t *testing.T) {
	company, partner := signintest.StartIssuer(t), signintest.StartPlainIssuer(t)
	const secret = "eyOur.own.secret"
	tokens, _ := openText(t, fmt.Sprintf("admin shop oauth %s shop\nadmin guest oauth %s guest\nadmin old %s\n",
		company.URL, partner.URL, secret))
	followIssuers(t, tokens, company.CAFile)
	for _, c := range []struct {
		what, token, name string
		want              error
	}{
		{"its issuer", company.Token("shop"), "shop", nil},
		{"the issuer of another line", partner.Token("shop"), "", ErrNoLine},
		{"another issuer's key", signintest.Sign(t, partner.Key(), company.Claims("shop")), "", oauth.ErrSignature},
		{"an issuer without a line", company.BadTokens("shop")["foreign issuer"], "", ErrForeignIssuer},
		{"another case", company.Token("Shop"), "", ErrNoLine},
		{"a longer subject", company.Token("shop2"), "", ErrNoLine},
		{"a secret that looks like a token", secret, "old", nil},
	} {
		proof, err := tokens.Bearer(t.Context(), c.token)
		if got, _ := tokens.Lookup(proof); got.Name != c.name || !errors.Is(err, c.want) {
			t.Errorf("%s: got %q and %v, want %q and %v", c.what, got.Name, err, c.name, c.want)
		}
	}
	company.SetLifetime(10 * 365 * 24 * time.Hour)
	proof, err := tokens.Bearer(t.Context(), company.Token("shop"))
	if err != nil || time.Until(proof.Expires) > time.Hour {
		t.Errorf("a token for ten years is trusted until %v: %v", proof.Expires, err)
	}
}

// The passwords include the very texts whose hashes the subjects' keys contain.
func TestNoPasswordMatchesASubject(t *testing.T) {
	const issuer = "https://issuer.invalid"
	ca, subject := signintest.NewCA(t, "company"), signintest.SubjectOf("shop")
	tokens, _ := openText(t, certificateLine("shop", ca.File, "shop")+"admin anna oauth "+issuer+" anna\n")
	publicKey := ca.TLS.Leaf.RawSubjectPublicKeyInfo
	hashed := []string{
		fmt.Sprintf("%d %sanna", len(issuer), issuer),
		fmt.Sprintf("%d %s%s", len(publicKey), publicKey, subject),
	}
	for i, method := range []Method{ByOAuth, ByCertificate} {
		if _, ok := tokens.Lookup(Proof{key: key{method, sha256.Sum256([]byte(hashed[i]))}}); !ok {
			t.Fatalf("the key of a subject is no longer the hash of %q", hashed[i])
		}
	}
	for _, password := range append(hashed, "", "anna", "shop", "cert", "oauth", subject, issuer, issuer+" anna") {
		proof, _ := tokens.Bearer(t.Context(), password)
		_, isBearer := tokens.Lookup(proof)
		if _, isPassword := tokens.Authenticate(password); isPassword || isBearer {
			t.Errorf("%q signs in", password)
		}
	}
}

func TestLinesWithSubjectsAsPeopleTypeThem(t *testing.T) {
	const issuer = "https://issuer.invalid/acme"
	for line, want := range map[string]Subject{
		"admin a oauth " + issuer + " auth0|17#2":                 {ByOAuth, issuer, "auth0|17#2"},
		"\tadmin\ta\toauth\t\"" + issuer + "\"\u00a0anna # Anna ": {ByOAuth, issuer, "anna"},
		`admin a cert ca.pem CN=shop,O=Acme`:                      {ByCertificate, "ca.pem", "CN=shop,O=Acme"},
		`admin a cert "C:\Our CAs\ca.pem" "cn=a, OU=T #2" # "x"`:  {ByCertificate, `C:\Our CAs\ca.pem`, "CN=a,OU=T #2"},
	} {
		if entries, plain, err := parseTokens([]byte(line)); err != nil || plain || entries[0].subject != want {
			t.Errorf("%s: got %+v, %v", line, entries, err)
		}
	}
}

func TestFaultyLinesWithSubjectsAreRefused(t *testing.T) {
	ca := signintest.NewCA(t, "company")
	const anna = "admin anna oauth https://issuer.invalid anna\n"
	for text, want := range map[string]string{
		"admin a oauth":                                   "with double quotes around",
		"admin a oauth anna":                              "with double quotes around",
		"admin a OAuth":                                   "could send as a password",
		"admin a oauth:anna":                              "could send as a password",
		"admin a CN=shop,O=Acme":                          "could send as a password",
		"admin a https://issuer.invalid":                  "could send as a password",
		anna + `"CN=shop,O=Acme"`:                         "line 2: its token looks like a part of a subject",
		"admin a OAuth https://issuer.invalid anna":       "it has 5 words",
		"admin a cert ca.pem CN=shop,O=Acme Inc.":         "with double quotes around",
		`admin a cert ca.pem "CN=shop`:                    "with double quotes around",
		"admin a cert ca.pem CN=shop,OU=Team #2":          "show where the comment begins",
		"admin a cert ca.pem shop":                        `has no "="`,
		"admin a cert ca.pem spiffe://a/b":                `put "URI:" before`,
		"admin a cert ca.pem DNS:*.acme.test":             "without wildcards",
		"admin a URI:spiffe://a/b":                        "could send as a password",
		"admin a cert missing.pem CN=shop":                "line 1: read the CA",
		"admin a oauth http://issuer.invalid anna":        "needs https",
		"admin a oauth issuer.invalid anna":               "no URL",
		"admin a oauth https://issuer.invalid “anna”":     "stray quote",
		"admin a oauth https://issuer.invalid 'anna'":     "stray quote",
		"admin a oauth https://issuer.invalid team-*":     "matched whole",
		`admin a oauth https://issuer.invalid ""`:         "is empty",
		"admin a oauth https://issuer.invalid\u200b anna": "invisible",
		anna + anna:                           "line 2: line 1 has the same subject",
		certificateLine("a", ca.KeyFile, "a"): `contains "PRIVATE KEY"`,
		certificateLine("a", ca.Issue("a", time.Hour).File, "a"): "which is no CA",
	} {
		file := filepath.Join(t.TempDir(), "tokens")
		write(t, file, text, 0o600)
		if _, err := OpenTokens(file, zap.NewNop()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

// A line that is cut off, as while its file is written, must not admit anybody else.
func FuzzLinesWithSubjects(f *testing.F) {
	f.Add(true, "Our CAs/#1.pem", `CN=a\"b,OU=Team #2`)
	f.Add(false, "https://issuer.invalid", "anna # x")
	f.Fuzz(func(t *testing.T, isCertificate bool, authority, name string) {
		s := Subject{ByOAuth, authority, name}
		if isCertificate {
			s.Method = ByCertificate
		}
		line, err := s.Line(Principal{"a", ReadOnly})
		if err != nil {
			return
		}
		want, _ := s.checked()
		if entries, _, err := parseTokens([]byte(line)); err != nil || len(entries) != 1 || entries[0].subject != want {
			t.Fatalf("%q is read as %+v: %v", line, entries, err)
		}
		for end := len("read-only a " + s.Method); end < len(line); end++ {
			if entries, _, _ := parseTokens([]byte(line[:end])); len(entries) > 0 {
				t.Errorf("%q is read as %+v", line[:end], entries)
			}
		}
	})
}

package access

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/access/oauth"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/signintest"
)

func TestCommonIssuersAuthenticate(t *testing.T) {
	signer, forger := signintest.NewKey(t, "key"), signintest.NewKey(t, "key")
	keys, _ := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{signer.Public()}})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		base, isDiscovery := strings.CutSuffix(r.URL.Path, "/.well-known/openid-configuration")
		switch {
		case strings.HasPrefix(base, "/kubernetes") && r.Header.Get("Authorization") != "Bearer of-the-pod":
			http.Error(w, "anonymous", http.StatusForbidden)
		case isDiscovery:
			fmt.Fprintf(w, `{"issuer":"http://%s%s","jwks_uri":"http://%[1]s%[2]s/keys"}`, r.Host, base)
		default:
			w.Write(keys)
		}
	}))
	t.Cleanup(server.Close)
	dir := t.TempDir()
	write(t, filepath.Join(dir, "pod token"), "of-the-pod\n", 0o600)
	write(t, filepath.Join(dir, "keys.json"), "\ufeff"+string(keys), 0o600)

	for name, c := range map[string]struct {
		issuer, options, claim string
		audience               []string
	}{
		"Kubernetes":         {server.URL + "/kubernetes", `token-file="pod token"`, "sub", []string{"rivven"}},
		"internal Keycloak":  {"https://login.invalid/realms/acme", "keys=" + server.URL + "/certs", "sub", []string{"rivven"}},
		"composed Keycloak":  {"http://login.invalid/realms/acme", "keys=" + server.URL + " insecure-http", "sub", []string{"rivven"}},
		"Cognito":            {server.URL + "/cognito", "insecure-no-audience # it has none", "sub", nil},
		"Duende":             {server.URL + "/duende", "claim=client_id", "client_id", []string{"rivven"}},
		"AD FS, from a file": {"http://adfs.invalid/adfs/services/trust", "keys=keys.json claim=appid", "appid", []string{"rivven"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(dir, name)
			write(t, file, fmt.Sprintf("admin shop oauth %s shop\nissuer %[1]s %s\n", c.issuer, c.options), 0o600)
			tokens, err := OpenTokens(file, zap.NewNop())
			if err != nil {
				t.Fatal(err)
			}
			followIssuers(t, tokens, "")
			valid := map[string]any{"iss": c.issuer, c.claim: "shop", "exp": time.Now().Unix() + 600}
			if c.audience != nil {
				valid["aud"] = c.audience
			}
			with := func(changes map[string]any) string { return signintest.Sign(t, signer, valid, changes) }
			withoutAudience := oauth.ErrAudience
			if c.audience == nil {
				withoutAudience = nil
			}
			for token, want := range map[string]error{
				with(nil):                                           nil,
				signintest.Sign(t, forger, valid):                   oauth.ErrSignature,
				with(map[string]any{"aud": "other"}):                oauth.ErrAudience,
				with(map[string]any{"aud": []string{}}):             withoutAudience,
				with(map[string]any{"iss": server.URL}):             ErrForeignIssuer,
				with(map[string]any{"exp": 1}):                      oauth.ErrExpired,
				with(map[string]any{"sub": "shop", c.claim: "eve"}): ErrNoLine,
				with(map[string]any{"sub": "shop", c.claim: ""}):    oauth.ErrNoSubject,
			} {
				proof, err := tokens.Bearer(t.Context(), token)
				if _, ok := tokens.Lookup(proof); !errors.Is(err, want) || ok != (want == nil) {
					t.Errorf("got %t and %v, want %v", ok, err, want)
				}
			}
		})
	}
}

func TestAWrongLineOfAnIssuerAdmitsNoneOfItsClients(t *testing.T) {
	const url = "https://issuer.invalid"
	for options, want := range map[string]string{
		"clam=client_id":                  "option 1 is none of",
		"claim = client_id":               "is empty",
		"claim=a claim=b":                 "is repeated",
		`claim="client_id`:                "stray quote",
		"insecure-http=false":             "option 1 is none of",
		"keys=http://keycloak.invalid":    "needs https",
		"keys=ftp://keycloak.invalid":     "needs https",
		"keys=keys.json token-file=token": "need no token-file",
		"claim=a\nissuer " + url:          "describes the same issuer",
	} {
		file := filepath.Join(t.TempDir(), "tokens")
		write(t, file, "admin ann a-secret\nadmin shop oauth "+url+" shop\nissuer "+url+" "+options, 0o600)
		tokens, err := OpenTokens(file, zap.NewNop())
		if admitted := tokens.Principals(); len(admitted) != 1 || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q admits %v with %v, want only ann and %q", options, admitted, err, want)
		}
	}
}

func FuzzTokenFiles(f *testing.F) {
	f.Add("issuer https://a.invalid keys=\"k 1\" claim=c # x\nadmin a oauth https://a.invalid a\nlone-word-as-a-token\nadmin b")
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, string(ByCertificate)) { // it would read files
			return
		}
		valid, err := readTable("tokens", []byte(text), 0o600, caFiles{})
		wrong, _ := errors.AsType[WrongLines](err)
		for _, e := range valid.entries {
			if wrong[e.line] != nil || e.isLone && err != nil {
				t.Errorf("line %d counts despite %v", e.line, err)
			}
		}
	})
}

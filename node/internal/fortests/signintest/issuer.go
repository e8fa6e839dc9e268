// Package signintest has what a company has for signing in: an OpenID Connect issuer, and CAs for clients.
package signintest

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Audience is that of the issuer's tokens, and the default name of a cluster.
const Audience = "rivven"

// An Issuer serves discovery, its keys, and tokens for client credentials on loopback. The id of a client is the
// subject of its tokens, and any secret will do.
type Issuer struct {
	URL string
	// CAFile verifies its HTTPS. It is empty for a plain issuer.
	CAFile string
	t      testing.TB

	mu sync.Mutex
	// keys are published. The last one signs.
	keys     []jose.JSONWebKey
	keysMade int
	lifetime time.Duration
	isDown   bool
	granted  map[string]int // by subject
}

// StartIssuer returns an issuer with HTTPS, which runs until the test ends. Its tokens last an hour.
func StartIssuer(t testing.TB) *Issuer {
	i, server := newIssuer(t)
	server.StartTLS()
	i.URL = server.URL
	i.CAFile = filepath.Join(t.TempDir(), "issuer-ca.pem")
	must(t, os.WriteFile(i.CAFile, certificatePEM(server.Certificate().Raw), 0o600))
	return i
}

// StartPlainIssuer returns one without TLS.
func StartPlainIssuer(t testing.TB) *Issuer {
	i, server := newIssuer(t)
	server.Start()
	i.URL = server.URL
	return i
}

func newIssuer(t testing.TB) (*Issuer, *httptest.Server) {
	i := &Issuer{t: t, lifetime: time.Hour, granted: map[string]int{}}
	i.Rotate()
	server := httptest.NewUnstartedServer(http.HandlerFunc(i.serve))
	t.Cleanup(server.Close)
	return i, server
}

// NewKey returns a private key for RS256.
func NewKey(t testing.TB, id string) jose.JSONWebKey {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	return jose.JSONWebKey{Key: key, KeyID: id, Algorithm: string(jose.RS256), Use: "sig"}
}

// Sign returns a token with all the claims in some structs or maps.
func Sign(t testing.TB, key jose.JSONWebKey, claims ...any) string {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key}, nil)
	must(t, err)
	builder := jwt.Signed(signer)
	for _, some := range claims {
		builder = builder.Claims(some)
	}
	token, err := builder.Serialize()
	must(t, err)
	return token
}

// Rotate publishes a new key and signs with it at once. It withdraws all others but the previous one.
func (i *Issuer) Rotate() {
	key := NewKey(i.t, "")
	i.mu.Lock()
	defer i.mu.Unlock()
	i.keysMade++
	key.KeyID = fmt.Sprint("key-", i.keysMade)
	i.keys = append(i.keys[max(len(i.keys)-1, 0):], key)
}

// Key returns the one that signs.
func (i *Issuer) Key() jose.JSONWebKey {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.keys[len(i.keys)-1]
}

// SetLifetime changes that of further tokens.
func (i *Issuer) SetLifetime(lifetime time.Duration) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.lifetime = lifetime
}

// SetDown makes the issuer refuse discovery and keys. It still grants tokens, as if only the nodes were cut off.
func (i *Issuer) SetDown(isDown bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.isDown = isDown
}

// Granted returns how many tokens a subject has got.
func (i *Issuer) Granted(subject string) int {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.granted[subject]
}

// Claims returns those of a valid token.
func (i *Issuer) Claims(subject string) jwt.Claims {
	i.mu.Lock()
	defer i.mu.Unlock()
	now := time.Now()
	return jwt.Claims{
		Issuer:   i.URL,
		Subject:  subject,
		Audience: jwt.Audience{Audience},
		IssuedAt: jwt.NewNumericDate(now),
		Expiry:   jwt.NewNumericDate(now.Add(i.lifetime)),
	}
}

// Token returns a valid token.
func (i *Issuer) Token(subject string) string {
	token := Sign(i.t, i.Key(), i.Claims(subject))
	i.mu.Lock()
	defer i.mu.Unlock()
	i.granted[subject]++
	return token
}

// BadTokens returns tokens for a subject that must be refused, by what is wrong with them.
func (i *Issuer) BadTokens(subject string) map[string]string {
	edited := func(changes map[string]any) string { return Sign(i.t, i.Key(), i.Claims(subject), changes) }
	past := time.Now().Add(-time.Hour).Unix()
	return map[string]string{
		"forged":           Sign(i.t, NewKey(i.t, i.Key().KeyID), i.Claims(subject)),
		"foreign issuer":   edited(map[string]any{"iss": i.URL + "/other"}),
		"foreign audience": edited(map[string]any{"aud": "other"}),
		"expired":          edited(map[string]any{"iat": past - 60, "exp": past}),
	}
}

func (i *Issuer) serve(w http.ResponseWriter, r *http.Request) {
	i.mu.Lock()
	isDown, lifetime := i.isDown, i.lifetime
	var public jose.JSONWebKeySet
	for _, key := range i.keys {
		public.Keys = append(public.Keys, key.Public())
	}
	i.mu.Unlock()

	var answer any
	switch {
	case r.URL.Path == "/token":
		id, _, hasBasic := r.BasicAuth()
		if !hasBasic {
			id = r.FormValue("client_id")
		}
		answer = map[string]any{"access_token": i.Token(id), "token_type": "Bearer", "expires_in": lifetime.Seconds()}
	case isDown:
		http.Error(w, "down", http.StatusServiceUnavailable)
		return
	case r.URL.Path == "/.well-known/openid-configuration":
		answer = map[string]string{"issuer": i.URL, "jwks_uri": i.URL + "/keys", "token_endpoint": i.URL + "/token"}
	case r.URL.Path == "/keys":
		answer = public
	default:
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer) // the client has gone
}

func certificatePEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

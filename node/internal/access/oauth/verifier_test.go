package oauth

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/signintest"
)

const testIssuer = "https://issuer.invalid"

// publisher stands in for an issuer in virtual time.
type publisher struct {
	mu      sync.Mutex
	keys    []jose.JSONWebKey
	fault   error
	delay   time.Duration
	fetches int
}

func (p *publisher) change(edit func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	edit()
}

func (p *publisher) publish(keys ...jose.JSONWebKey) { p.change(func() { p.keys = keys }) }

func (p *publisher) fetch(ctx context.Context, _ Issuer, _ string) (public []jose.JSONWebKey, err error) {
	var delay time.Duration
	p.change(func() {
		p.fetches++
		for _, key := range p.keys {
			public = append(public, key.Public())
		}
		err = p.fault
		delay = p.delay
	})
	select {
	case <-time.After(delay):
	case <-ctx.Done():
	}
	return public, err
}

func (p *publisher) newVerifier(t *testing.T, keysFile string) *Verifier {
	v := NewVerifier(Config{Audiences: []string{"events", "rivven"}, KeysFile: keysFile, Log: zap.NewNop()})
	v.fetch = p.fetch
	v.Follow([]Issuer{{URL: testIssuer}})
	t.Cleanup(v.Close)
	return v
}

func newKey(t testing.TB, id string) jose.JSONWebKey {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return jose.JSONWebKey{Key: key, KeyID: id, Algorithm: "ES256"}
}

func tokenOf(t testing.TB, key jose.JSONWebKey, changes map[string]any) string {
	valid := map[string]any{"iss": testIssuer, "sub": "shop", "aud": "rivven", "exp": time.Now().Unix() + 3600}
	return signintest.Sign(t, key, valid, changes)
}

func verify(v *Verifier, text string) error {
	token, err := Parse(text)
	if err != nil {
		return err
	}
	return v.Verify(context.Background(), token)
}

func wantVerdict(t *testing.T, v *Verifier, key jose.JSONWebKey, want error, within time.Duration) {
	t.Helper()
	began := time.Now()
	if got := verify(v, tokenOf(t, key, nil)); !errors.Is(got, want) || time.Since(began) > within {
		t.Errorf("the key %s gets %v after %v, want %v within %v", key.KeyID, got, time.Since(began), want, within)
	}
}

func elapse(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func TestOnlyValidTokensAreAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key, rsa := newKey(t, "ec"), signintest.NewKey(t, "rsa")
		_, private, _ := ed25519.GenerateKey(nil)
		edwards := jose.JSONWebKey{Key: private, Algorithm: "EdDSA"} // its tokens name no key
		v := (&publisher{keys: []jose.JSONWebKey{key, rsa, edwards}}).newVerifier(t, filepath.Join(t.TempDir(), "keys"))
		elapse(0)

		public, _ := x509.MarshalPKIXPublicKey(rsa.Public().Key)
		confused := jose.JSONWebKey{Key: public, KeyID: "rsa", Algorithm: "HS256"}
		otherAlgorithm := jose.JSONWebKey{Key: rsa.Key, KeyID: "rsa", Algorithm: "PS256"}
		parts := strings.Split(tokenOf(t, key, nil), ".")
		adminClaims := strings.Split(tokenOf(t, key, map[string]any{"sub": "admin"}), ".")[1]
		unsigned := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + parts[1] + "."
		now := time.Now().Unix()
		with := func(claim string, value any) string { return tokenOf(t, key, map[string]any{claim: value}) }
		for _, c := range []struct {
			what, token string
			want        error
		}{
			{"the last second", with("exp", now+1), nil},
			{"the end", with("exp", now), ErrExpired},
			{"a clock a minute ahead", with("nbf", now+60), nil},
			{"a later start", with("nbf", now+61), ErrEarly},
			{"RSA", tokenOf(t, rsa, nil), nil},
			{"Ed25519", tokenOf(t, edwards, nil), nil},
			{"several audiences", with("aud", []string{"account", "events"}), nil},
			{"many groups", with("groups", strings.Repeat("x", 23<<10)), nil},
			{"too many groups", with("groups", strings.Repeat("x", MaxTokenBytes)), ErrMalformed},
			{"another audience", with("aud", "rivven-staging"), ErrAudience},
			{"no audience", with("aud", []string{}), ErrAudience},
			{"no end", with("exp", nil), ErrMalformed},
			{"no subject", with("sub", ""), ErrNoSubject},
			{"another issuer", with("iss", testIssuer+"/"), ErrSignature},
			{"another key with the same id", tokenOf(t, newKey(t, "ec"), nil), ErrSignature},
			{"another algorithm than the key's", tokenOf(t, otherAlgorithm, nil), ErrSignature},
			{"changed claims", parts[0] + "." + adminClaims + "." + parts[2], ErrSignature},
			{"no signature", unsigned, ErrMalformed},
			{"the public key as a secret", tokenOf(t, confused, nil), ErrMalformed},
		} {
			if got := verify(v, c.token); !errors.Is(got, c.want) {
				t.Errorf("%s: got %v, want %v", c.what, got, c.want)
			}
		}
	})
}

func TestKeysFollowTheirRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, next, third := newKey(t, "old"), newKey(t, "next"), newKey(t, "third")
		p := &publisher{keys: []jose.JSONWebKey{old}}
		v := p.newVerifier(t, filepath.Join(t.TempDir(), "keys"))
		wantVerdict(t, v, old, nil, fetchPause)
		p.publish(old, next)
		wantVerdict(t, v, next, nil, fetchPause)

		p.publish(next)
		elapse(refreshInterval)
		wantVerdict(t, v, old, ErrSignature, fetchPause)

		// The fetch that is under way has missed the third key.
		p.change(func() { p.delay = time.Second })
		go verify(v, tokenOf(t, old, nil))
		elapse(fetchPause + time.Millisecond)
		p.publish(next, third)
		wantVerdict(t, v, third, nil, waitTimeout)
	})
}

func TestKnownKeysOutlastAnOutageAndARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		known, unknown, file := newKey(t, "known"), newKey(t, "unknown"), filepath.Join(t.TempDir(), "keys")
		p := &publisher{keys: []jose.JSONWebKey{known}}
		v := p.newVerifier(t, file)
		elapse(0)
		p.change(func() {
			p.keys = nil
			p.fault = errors.New("no answer")
			p.delay = fetchTimeout
		})
		elapse(24 * time.Hour)
		wantVerdict(t, v, known, nil, 0)
		wantVerdict(t, v, unknown, ErrIssuerDown, waitTimeout)
		if outages := v.Outages(); len(outages) != 1 || outages[0].KnownKeys != 1 {
			t.Errorf("the outages are %v", outages)
		}

		v.Close()
		v = p.newVerifier(t, file)
		wantVerdict(t, v, known, nil, 0)
		p.change(func() {
			p.keys = []jose.JSONWebKey{unknown}
			p.fault = nil
			p.delay = 0
		})
		elapse(fetchTimeout + retryInterval)
		wantVerdict(t, v, known, ErrSignature, fetchPause)
		if outages := v.Outages(); len(outages) > 0 {
			t.Errorf("the outages are still %v", outages)
		}
	})
}

func TestForgedTokensDontFloodTheIssuer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key, forged := newKey(t, "key"), tokenOf(t, newKey(t, "forged"), nil)
		p := &publisher{keys: []jose.JSONWebKey{key}}
		v := p.newVerifier(t, filepath.Join(t.TempDir(), "keys"))
		for range 1000 {
			go verify(v, forged)
			elapse(10 * time.Millisecond)
		}
		wantVerdict(t, v, key, nil, 0)
		v.KeepOnly(nil)
		elapse(time.Hour)
		if p.change(func() {}); p.fetches > 11 {
			t.Errorf("the issuer was asked %d times for ten seconds of forged tokens", p.fetches)
		}
	})
}

func TestGoldenKeysOpen(t *testing.T) {
	const golden = `{"format":1,"issuers":{"https://issuer.invalid":[` +
		`{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}}`
	file := filepath.Join(t.TempDir(), "keys")
	for text, want := range map[string]int{golden: 1, golden[:50]: 0, strings.Replace(golden, ":1,", ":2,", 1): 0} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if keys := openSavedKeys(file, zap.NewNop()).of(testIssuer); len(keys) != want {
			t.Errorf("%s has %d keys, want %d", text, len(keys), want)
		}
	}
}

func FuzzTokens(f *testing.F) {
	keys := []jose.JSONWebKey{new(newKey(f, "key")).Public()}
	f.Add(tokenOf(f, newKey(f, "key"), nil))
	f.Fuzz(func(t *testing.T, text string) {
		token, err := Parse(text)
		if err != nil {
			return
		}
		_ = token.checkClaims(Issuer{}, []string{"rivven"}, time.Now())
		if isValid, _ := token.checkSignature(keys); isValid {
			t.Errorf("%q is valid without the key", text)
		}
	})
}

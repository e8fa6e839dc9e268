package oauth

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/hupe1980/rivven-cluster/internal/text/keyfile"
	"github.com/hupe1980/rivven-cluster/internal/web/loopback"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
)

const (
	discoveryPath = "/.well-known/openid-configuration"
	// fetchTimeout covers the discovery and the keys together.
	fetchTimeout     = 10 * time.Second
	maxDocumentBytes = 1 << 20
)

// CheckIssuer returns an error unless a text can name an issuer. The error doesn't quote it.
func CheckIssuer(issuer string) error {
	u, err := url.Parse(issuer)
	switch {
	case err != nil || u.Host == "" || u.User != nil || strings.ContainsAny(issuer, `?# "`):
		return errors.New(`the issuer is no URL such as https://login.example.com: give the tokens' claim "iss"`)
	case !isProtected(u):
		return errors.New("the issuer's URL needs https, unless it is on loopback")
	case strings.HasSuffix(issuer, discoveryPath):
		return errors.New("the issuer's URL must end before " + discoveryPath)
	}
	return nil
}

func isProtected(u *url.URL) bool {
	return u.Scheme == "https" || u.Scheme == "http" && loopback.Host(u.Hostname())
}

// ReadRoots returns the system's CAs together with those in a file. Without a file it returns nil, which stands for the
// system's alone.
func ReadRoots(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	text, err := wholefile.Read(file)
	if err != nil {
		return nil, err
	}
	roots, err := x509.SystemCertPool()
	if err != nil { // a small image has none
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM(keyfile.Clean(text)) {
		return nil, fmt.Errorf("%s has no certificate in PEM", file)
	}
	return roots, nil
}

// fetchKeys finds an issuer's keys as OpenID Connect Discovery 1.0 describes. It reads the file of CAs each time, so
// that the file can be replaced.
func fetchKeys(ctx context.Context, issuer, caFile string) ([]jose.JSONWebKey, error) {
	roots, err := ReadRoots(caFile)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots}}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: noDowngrade{transport, strings.HasPrefix(issuer, "http:")}}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()

	var discovery struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	if err := getJSON(ctx, client, strings.TrimSuffix(issuer, "/")+discoveryPath, &discovery); err != nil {
		return nil, err
	}
	if discovery.Issuer != issuer {
		return nil, fmt.Errorf("it calls itself %.200q: write exactly that into the token file", discovery.Issuer)
	}
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := getJSON(ctx, client, discovery.Keys, &set); err != nil {
		return nil, err
	}
	keys := signingKeys(set.Keys)
	if len(keys) == 0 {
		return nil, fmt.Errorf("%.200q lists no public key for signatures", discovery.Keys)
	}
	return keys, nil
}

// signingKeys skips the keys that we can't use, as RFC 7517 asks in its section 5.
func signingKeys(encoded []json.RawMessage) (keys []jose.JSONWebKey) {
	for _, text := range encoded {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(text) == nil && key.IsPublic() && (key.Use == "" || key.Use == "sig") {
			keys = append(keys, key)
		}
	}
	return keys
}

// noDowngrade refuses an address without TLS, whether a document or a redirect has named it. Only an issuer that is
// itself on loopback without TLS may name other such addresses.
type noDowngrade struct {
	next           http.RoundTripper
	allowsLoopback bool
}

func (n noDowngrade) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "https" && !(n.allowsLoopback && isProtected(r.URL)) {
		return nil, errors.New("the address needs https")
	}
	return n.next.RoundTrip(r)
}

func getJSON(ctx context.Context, client *http.Client, address string, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Cache-Control", "no-cache") // a proxy's copy may lack a new key
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%.200q answers with the status %d", address, response.StatusCode)
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, maxDocumentBytes)).Decode(into); err != nil {
		return fmt.Errorf("%.200q doesn't answer with JSON of at most %d bytes: %w", address, maxDocumentBytes, err)
	}
	return nil
}

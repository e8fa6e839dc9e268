package oauth

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/hupe1980/rivven-cluster/internal/text/keyfile"
	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
)

const (
	discoveryPath = "/.well-known/openid-configuration"
	// fetchTimeout covers the discovery and the keys together.
	fetchTimeout     = 10 * time.Second
	maxDocumentBytes = 1 << 20
)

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

// keySet is a JWK Set (RFC 7517).
type keySet struct {
	Keys []json.RawMessage `json:"keys"`
}

// fetchKeys reads all files each time, so that they can be replaced.
func fetchKeys(ctx context.Context, issuer Issuer, caFile string) (_ []jose.JSONWebKey, err error) {
	var set keySet
	if issuer.HasKeysInFile() {
		set, err = readKeySet(issuer.Keys)
	} else {
		set, err = downloadKeySet(ctx, issuer, caFile)
	}
	if err != nil {
		return nil, err
	}
	keys := signingKeys(set.Keys)
	if len(keys) == 0 {
		return nil, fmt.Errorf("%.200q lists no public key for signatures", cmp.Or(issuer.Keys, issuer.URL))
	}
	return keys, nil
}

func readKeySet(file string) (set keySet, _ error) {
	text, err := wholefile.Read(file)
	if err != nil {
		return set, err
	}
	if json.Unmarshal([]byte(textfile.Lines(text)), &set) != nil {
		return set, fmt.Errorf(`%s is no key set in JSON, such as {"keys": […]}`, file)
	}
	return set, nil
}

// downloadKeySet finds the keys as OpenID Connect Discovery 1.0 describes, unless the issuer names their URL.
func downloadKeySet(ctx context.Context, issuer Issuer, caFile string) (set keySet, _ error) {
	roots, err := ReadRoots(caFile)
	if err != nil {
		return set, err
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots}}
	defer transport.CloseIdleConnections()
	f := fetcher{client: &http.Client{Transport: noDowngrade{transport, issuer}}}
	if issuer.TokenFile != "" {
		text, err := wholefile.Read(issuer.TokenFile)
		if err != nil {
			return set, err
		}
		f.token = strings.TrimSpace(textfile.Lines(text))
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()

	address := issuer.Keys
	if address == "" {
		var discovery struct {
			Issuer string `json:"issuer"`
			Keys   string `json:"jwks_uri"`
		}
		if err := f.getJSON(ctx, strings.TrimSuffix(issuer.URL, "/")+discoveryPath, &discovery); err != nil {
			return set, err
		}
		if discovery.Issuer != issuer.URL {
			return set, fmt.Errorf("it calls itself %.200q: write exactly that into the token file", discovery.Issuer)
		}
		address = discovery.Keys
	}
	err = f.getJSON(ctx, address, &set)
	return set, err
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
// itself on loopback without TLS may name other such addresses, and one that allows HTTP may name any.
type noDowngrade struct {
	next   http.RoundTripper
	issuer Issuer
}

func (n noDowngrade) RoundTrip(r *http.Request) (*http.Response, error) {
	isPlain := strings.HasPrefix(cmp.Or(n.issuer.Keys, n.issuer.URL), "http:")
	if r.URL.Scheme != "https" && !n.issuer.AllowsHTTP && (!isPlain || !isProtected(r.URL)) {
		return nil, errors.New("the address needs https")
	}
	return n.next.RoundTrip(r)
}

type fetcher struct {
	client *http.Client
	token  string // net/http drops it at a redirect to another domain
}

func (f fetcher) getJSON(ctx context.Context, address string, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Cache-Control", "no-cache") // a proxy's copy may lack a new key
	if f.token != "" {
		request.Header.Set("Authorization", "Bearer "+f.token)
	}
	response, err := f.client.Do(request)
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

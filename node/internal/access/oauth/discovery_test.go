package oauth

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/signintest"
)

func TestKeysComeOnlyFromAVerifiedIssuer(t *testing.T) {
	issuer := signintest.StartIssuer(t)
	if keys, err := fetchKeys(t.Context(), Issuer{URL: issuer.URL}, issuer.CAFile); len(keys) != 1 {
		t.Fatal(keys, err)
	}
	if _, err := fetchKeys(t.Context(), Issuer{URL: issuer.URL}, ""); err == nil {
		t.Error("an issuer with an unknown CA is trusted")
	}
	_, err := fetchKeys(t.Context(), Issuer{URL: issuer.URL + "/"}, issuer.CAFile)
	if !strings.Contains(fmt.Sprint(err), "calls itself") {
		t.Errorf("a slash too many gives %v", err)
	}
}

func TestFaultyDocumentsAreRefused(t *testing.T) {
	secure, plain := signintest.StartIssuer(t), signintest.StartPlainIssuer(t)
	good, _ := new(plain.Key()).Public().MarshalJSON()
	const unusable = `{"kty":"oct","k":"c2VjcmV0"},{"kty":"future"}`
	documents := map[string]string{
		"/mixed":   `{"keys":[` + unusable + "," + string(good) + "]}",
		"/secrets": `{"keys":[` + unusable + "," + strings.Replace(string(good), `"sig"`, `"enc"`, 1) + "]}",
		"/huge":    `{"keys":[` + strings.Repeat(" ", maxDocumentBytes) + string(good) + "]}",
		"/page":    "<html>",
	}
	// All servers of package httptest have the same certificate.
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, isDiscovery := strings.CutSuffix(r.URL.Path, discoveryPath)
		own := "https://" + r.Host + name
		switch {
		case isDiscovery && name == "/plain":
			fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q}`, own, plain.URL+"/keys")
		case isDiscovery:
			fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q}`, own, own)
		case name == "/redirected":
			http.Redirect(w, r, plain.URL+"/keys", http.StatusFound)
		default:
			fmt.Fprint(w, documents[name])
		}
	}))
	defer server.Close()
	if keys, err := fetchKeys(t.Context(), Issuer{URL: server.URL + "/mixed"}, secure.CAFile); len(keys) != 1 {
		t.Errorf("beside unusable keys we find %v: %v", keys, err)
	}
	for name, want := range map[string]string{
		"/plain":      "needs https",
		"/redirected": "needs https",
		"/secrets":    "lists no public key",
		"/huge":       "JSON of at most",
		"/page":       "JSON of at most",
	} {
		if _, err := fetchKeys(t.Context(), Issuer{URL: server.URL + name}, secure.CAFile); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

func TestKeysComeWithoutTLSOnlyIfTheIssuerAllowsIt(t *testing.T) {
	reached := errors.New("the request was sent")
	for issuer, isSent := range map[Issuer]bool{
		{URL: "http://keycloak.invalid", AllowsHTTP: true}:              true,
		{URL: "http://keycloak.invalid"}:                                false,
		{URL: "http://127.0.0.1"}:                                       false,
		{URL: "http://adfs.invalid", Keys: "https://adfs.invalid/keys"}: false,
	} {
		request := httptest.NewRequest(http.MethodGet, "http://keycloak.invalid/keys", nil)
		if _, err := (noDowngrade{failing{reached}, issuer}).RoundTrip(request); errors.Is(err, reached) != isSent {
			t.Errorf("%+v: %v", issuer, err)
		}
	}
}

type failing struct{ err error }

func (f failing) RoundTrip(*http.Request) (*http.Response, error) { return nil, f.err }

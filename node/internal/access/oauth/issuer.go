package oauth

import (
	"errors"
	"net/url"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/web/loopback"
)

// SubjectClaim identifies a client, unless its issuer names another claim.
const SubjectClaim = "sub"

// An Issuer says how to verify the tokens whose claim "iss" is URL. All other fields are optional.
type Issuer struct {
	URL string
	// Keys is the URL or the file of its key set (RFC 7517), and replaces discovery.
	Keys string
	// TokenFile contains the bearer token for discovery and for the keys. It is read for each fetch.
	TokenFile string
	// Claim replaces [SubjectClaim].
	Claim string
	// AllowsNoAudience accepts tokens without the claim "aud". Those for another audience are still refused.
	AllowsNoAudience bool
	// AllowsHTTP lets the keys come without TLS from beyond loopback.
	AllowsHTTP bool
}

// HasKeysInFile reports whether Keys is a path.
func (i Issuer) HasKeysInFile() bool { return i.Keys != "" && !strings.Contains(i.Keys, "://") }

// Check returns an error unless the keys can be fetched safely. The error quotes no field.
//
// With Keys, the URL is only a name that is never asked. That of AD FS begins with "http:", for example.
func (i Issuer) Check() error {
	switch {
	case i.HasKeysInFile() && i.TokenFile != "":
		return errors.New("keys in a file need no token-file")
	case i.HasKeysInFile():
		return nil
	case i.Keys != "":
		return i.checkAddress(i.Keys, "the keys are at no URL such as https://login.example.com/keys")
	case strings.HasSuffix(i.URL, discoveryPath):
		return errors.New("the issuer's URL must end before " + discoveryPath)
	case strings.ContainsAny(i.URL, "?#"):
		return errors.New(noIssuerURL)
	}
	return i.checkAddress(i.URL, noIssuerURL)
}

const noIssuerURL = `the issuer is no URL such as https://login.example.com: give the tokens' claim "iss"`

func (i Issuer) checkAddress(address, malformed string) error {
	u, err := url.Parse(address)
	switch {
	case err != nil || u.Host == "" || u.User != nil || strings.ContainsAny(address, ` "`):
		return errors.New(malformed)
	case !isProtected(u) && (!i.AllowsHTTP || u.Scheme != "http"):
		return errors.New(`the issuer's URL needs https, unless it is on loopback or its line "issuer URL" has ` +
			"keys=https://… or insecure-http")
	}
	return nil
}

func isProtected(u *url.URL) bool {
	return u.Scheme == "https" || u.Scheme == "http" && loopback.Host(u.Hostname())
}

// keySource names the saved keys, so that keys from a former source don't outlast a failure of the present one.
func (i Issuer) keySource() string { return strings.TrimSpace(i.URL + " " + i.Keys) }

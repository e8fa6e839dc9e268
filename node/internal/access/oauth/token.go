// Package oauth verifies the access tokens of OpenID Connect issuers, which must be signed JWTs (RFC 7519, RFC 9068).
//
// go-jose parses the tokens and the keys, and checks signatures and claims. This package decides which keys count: it
// finds them through discovery, follows their rotation, and keeps them while their issuer is down.
package oauth

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// The reasons for refusing a token. Their texts are constant, so they give nothing of the token away.
var (
	ErrMalformed  = errors.New("the token is no JWT with iss and exp that is signed with RSA, ECDSA or Ed25519")
	ErrNoSubject  = errors.New("the token lacks the claim that identifies its client: name another with claim=")
	ErrAudience   = errors.New("the token is for none of the audiences in admin.oauth_audiences")
	ErrExpired    = errors.New("the token has expired")
	ErrEarly      = errors.New("the token isn't valid yet: compare the clocks of the node and the issuer")
	ErrSignature  = errors.New("the token isn't signed with a key that its issuer publishes")
	ErrIssuerDown = errors.New("the token's key is unknown, and the node can't get the keys of its issuer")
)

const (
	// MaxTokenBytes leaves room for a token that lists some hundred groups of its user.
	MaxTokenBytes = 32 << 10
	// clockSkew is how far an issuer's clock may be ahead. A token gets no such grace at its end.
	clockSkew = time.Minute
)

// algorithms has neither "none" nor HMAC, for which a forger could use a public key as the secret.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512,
	jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Token is what a JWT says about itself. None of it counts before [Verifier.Verify] has accepted it.
type Token struct {
	Issuer  string
	Expires time.Time

	claims jwt.Claims
	all    map[string]any
	signed *jwt.JSONWebToken
}

// LooksLikeToken tells a JWT from the secrets that people choose, without parsing it.
func LooksLikeToken(text string) bool {
	return strings.HasPrefix(text, "ey") && strings.Count(text, ".") == 2 // "ey" encodes the header's brace
}

// Parse fails with [ErrMalformed].
func Parse(text string) (*Token, error) {
	if len(text) > MaxTokenBytes {
		return nil, ErrMalformed
	}
	signed, err := jwt.ParseSigned(text, algorithms)
	if err != nil {
		return nil, ErrMalformed
	}
	var claims jwt.Claims
	var all map[string]any
	err = signed.UnsafeClaimsWithoutVerification(&claims, &all)
	if err != nil || claims.Issuer == "" || claims.Expiry == nil {
		return nil, ErrMalformed
	}
	return &Token{
		Issuer:  claims.Issuer,
		Expires: claims.Expiry.Time(),
		claims:  claims,
		all:     all,
		signed:  signed,
	}, nil
}

// Subject returns the claim that identifies the clients of an issuer, or "" if it is missing or no string.
func (t *Token) Subject(issuer Issuer) string {
	subject, _ := t.all[cmp.Or(issuer.Claim, SubjectClaim)].(string)
	return subject
}

func (t *Token) checkClaims(issuer Issuer, audiences []string, now time.Time) error {
	expected := jwt.Expected{AnyAudience: audiences, Time: now}
	if issuer.AllowsNoAudience && len(t.claims.Audience) == 0 {
		expected.AnyAudience = nil
	}
	switch err := t.claims.ValidateWithLeeway(expected, clockSkew); {
	case t.Subject(issuer) == "":
		return ErrNoSubject
	case errors.Is(err, jwt.ErrInvalidAudience), len(audiences) == 0:
		return ErrAudience
	case !now.Before(t.Expires):
		return ErrExpired
	case err != nil:
		return ErrEarly
	}
	return nil
}

// checkSignature also reports whether any key has the id that the token names.
func (t *Token) checkSignature(keys []jose.JSONWebKey) (isValid, isKeyKnown bool) {
	header := t.signed.Headers[0] // the compact form has exactly one
	for _, key := range keys {
		if header.KeyID != "" && header.KeyID != key.KeyID {
			continue
		}
		isKeyKnown = true
		if (key.Algorithm == "" || key.Algorithm == header.Algorithm) && t.signed.Claims(key.Key) == nil {
			return true, true
		}
	}
	return false, isKeyKnown
}

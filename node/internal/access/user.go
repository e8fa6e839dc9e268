package access

import (
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"
)

// User is what the cluster stores about a name. Its JSON is a stored format.
type User struct {
	Name        string       `json:"-"`
	Credentials []Credential `json:"credentials,omitempty"`
	// Revoked has the keys of former credentials, the oldest first. No line of a token file admits them.
	Revoked []string `json:"revoked,omitempty"`
	// ClosesFiles revokes every line with this name, in the token file of any node. The node that revokes a user doesn't
	// know the files of the others, so it can't list those lines.
	ClosesFiles bool `json:"closes_files,omitempty"`
	// Rates also hold for the lines with this name.
	Rates Rates `json:"rates,omitzero"`
}

// Credential is one way to authenticate as a user. It has the hash of a secret, or a subject with its CAs or its
// issuer. Its JSON is a stored format.
//
// The role belongs to the credential, as it does in a token file. Otherwise importing two lines with one name would
// give each the rights of both.
type Credential struct {
	Role Role `json:"role"`
	// Hash begins with "sha256:".
	Hash string `json:"hash,omitempty"`
	// CAs has certificates in PEM.
	CAs    string `json:"cas,omitempty"`
	Issuer string `json:"issuer,omitempty"`
	// Claim is empty for "sub". A node whose file names another claim for the issuer doesn't admit the subject.
	Claim   string `json:"claim,omitempty"`
	Subject string `json:"subject,omitempty"`
	// UntilMs is the Unix time at which a rotated credential ends, or 0.
	UntilMs int64 `json:"until_ms,omitempty"`
}

// Method returns "" for a secret.
func (c Credential) Method() Method {
	switch {
	case c.CAs != "":
		return ByCertificate
	case c.Issuer != "":
		return ByOAuth
	}
	return bySecret
}

// HasEnded reports whether the grace period of a rotated credential is over.
func (c Credential) HasEnded(now time.Time) bool {
	return c.UntilMs != 0 && now.UnixMilli() >= c.UntilMs
}

// Checked returns a credential in the spelling in which it is stored and compared.
func (c Credential) Checked() (Credential, error) {
	if err := c.Role.Check(); err != nil {
		return c, err
	}
	s := Subject{Method: c.Method(), Authority: c.Issuer, Name: c.Subject}
	switch {
	case s.Method == bySecret && c.Subject == "" && strings.HasPrefix(c.Hash, hashPrefix):
		hash, err := parseHash(c.Hash)
		c.Hash = fmt.Sprintf("%s%x", hashPrefix, hash)
		if hash == Secret("").key.hash {
			err = errors.New("the hash is that of an empty token")
		}
		return c, err
	case s.Method == bySecret, c.Hash != "", c.CAs != "" && c.Issuer != "":
		return c, errors.New(`want either a hash that begins with "sha256:", or a subject with its CAs or its issuer`)
	case s.Method == ByCertificate:
		cas, err := parseCAs("the list of CAs", []byte(c.CAs))
		if err != nil {
			return c, err
		}
		c.CAs = EncodeCAs(cas)
		s.Authority = "CAs"
	}
	s, err := s.checked()
	c.Subject = s.Name
	return c, err
}

// EncodeCAs returns the value for [Credential.CAs].
func EncodeCAs(cas []*x509.Certificate) string {
	var text []byte
	for _, ca := range cas {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw})...)
	}
	return string(text)
}

// A Resolver finds what credentials match. It parses each list of CAs once, because many users share one.
type Resolver map[string][]*x509.Certificate

// Keys returns a text for each proof that matches a credential. Only a subject with several CAs has more than one.
func (r Resolver) Keys(c Credential) (texts []string) {
	for _, k := range r.keys(c) {
		texts = append(texts, k.String())
	}
	return texts
}

// ID returns the short name of a credential, by which commands select it.
func (r Resolver) ID(c Credential) string {
	const idBytes = 6
	if keys := r.keys(c); len(keys) > 0 {
		return hex.EncodeToString(keys[0].hash[:idBytes])
	}
	return ""
}

// keys returns none for a credential that [Credential.Checked] would refuse.
func (r Resolver) keys(c Credential) (keys []key) {
	switch c.Method() {
	case ByOAuth:
		return []key{oauthKey(c.Issuer, c.Claim, c.Subject)}
	case ByCertificate:
		if _, isParsed := r[c.CAs]; !isParsed {
			r[c.CAs], _ = parseCAs("", []byte(c.CAs))
		}
		for _, ca := range r[c.CAs] {
			keys = append(keys, certificateKey(ca, c.Subject))
		}
	default:
		if hash, err := parseHash(c.Hash); err == nil {
			keys = append(keys, key{bySecret, hash})
		}
	}
	return keys
}

// String is part of the format of [User.Revoked], and so are the hashes in keys.
func (k key) String() string { return fmt.Sprintf("%s:%x", k.method, k.hash) }

func parseKey(text string) (key, error) {
	method, digits, _ := strings.Cut(text, ":")
	hash, err := parseHash(digits)
	return key{Method(method), hash}, err
}

// Line is a line of a token file, as the cluster would store it.
type Line struct {
	Number int
	Name   string
	Credential
}

// Lines returns the lines of the file that aren't wrong, even if the cluster has revoked them. t may be nil.
func (t *Tokens) Lines() (lines []Line) {
	if t == nil {
		return nil
	}
	table, _ := t.current(key{})
	for _, e := range table.entries {
		c := Credential{Role: e.principal.Role, Subject: e.subject.Name}
		switch e.subject.Method {
		case bySecret:
			c.Hash = fmt.Sprintf("%s%x", hashPrefix, e.hash)
		case ByCertificate:
			c.CAs = EncodeCAs(e.cas)
		case ByOAuth:
			c.Issuer = e.issuer.URL
			c.Claim = e.issuer.Claim
		}
		lines = append(lines, Line{e.line, e.principal.Name, c})
	}
	return lines
}

package offline

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/text/keyfile"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/certsubject"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
)

// subjectFlags are those with which "access create" names a subject instead of making a secret.
type subjectFlags struct {
	issuer, clientCA, subject, subjectOf string
}

func (s *subjectFlags) addTo(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&s.issuer, "issuer", "", "accept OAuth tokens of the issuer with this `URL`")
	f.StringVar(&s.clientCA, "client-ca", "",
		"accept certificates of the CAs in this PEM `file`")
	f.StringVar(&s.subject, "subject", "", "the `subject` of those tokens or certificates")
	f.StringVar(&s.subjectOf, "subject-of", "", "take the subject from the certificate in this `file`")
}

// resolve needs at least one flag. The authority of a certificate's subject is the path as it was typed.
func (s *subjectFlags) resolve() (subject access.Subject, err error) {
	switch {
	case (s.issuer == "") == (s.clientCA == ""):
		return subject, errors.New("say who vouches for the subject, with either --issuer or --client-ca")
	case s.issuer != "" && (s.subject == "" || s.subjectOf != ""):
		return subject, errors.New("--issuer needs --subject, and doesn't take --subject-of")
	case (s.subject == "") == (s.subjectOf == ""):
		return subject, errors.New("--client-ca needs either --subject or --subject-of")
	case s.issuer != "":
		return access.Subject{Method: access.ByOAuth, Authority: s.issuer, Name: s.subject}, nil
	}
	subject = access.Subject{Method: access.ByCertificate, Authority: s.clientCA, Name: s.subject}
	if _, err := access.ReadCAs(s.clientCA); err != nil {
		return subject, err
	}
	if s.subjectOf != "" {
		subject.Name, err = readSubject(s.subjectOf)
	}
	return subject, err
}

// lineFor returns a line for a token file, whose path may be empty. It returns a token only if no flag is set.
func (s *subjectFlags) lineFor(p access.Principal, tokenFile string) (token, line string, _ error) {
	if *s == (subjectFlags{}) {
		token, line = access.NewToken(p)
		return token, line, nil
	}
	subject, err := s.resolve()
	if err != nil {
		return "", "", err
	}
	if subject.Method == access.ByOAuth {
		tokens, _ := access.OpenTokens(tokenFile, zap.NewNop()) // only its lines about issuers matter
		_, err = tokens.Issuer(s.issuer)
	} else {
		subject.Authority, err = pathFrom(tokenFile, s.clientCA)
	}
	if err != nil {
		return "", "", err
	}
	line, err = subject.Line(p)
	return "", line, err
}

// credential returns one for the cluster, which makes a token if no flag is set.
func (s *subjectFlags) credential(role access.Role) (client.NewCredential, error) {
	c := client.NewCredential{Role: string(role), Issuer: s.issuer}
	if *s == (subjectFlags{}) {
		return c, nil
	}
	subject, err := s.resolve()
	c.Subject = subject.Name
	if err == nil && s.clientCA != "" {
		var cas []*x509.Certificate
		cas, err = access.ReadCAs(s.clientCA)
		c.CAs = access.EncodeCAs(cas)
	}
	return c, err
}

// pathFrom returns the path of a CA for a line. It is relative if the CA is in or below the token file's folder, so
// that both can be copied to the nodes together. Without a token file it stays as it was typed.
func pathFrom(tokenFile, ca string) (string, error) {
	if tokenFile == "" {
		return ca, nil
	}
	dir, dirErr := filepath.Abs(filepath.Dir(tokenFile))
	ca, err := filepath.Abs(ca)
	if err := errors.Join(dirErr, err); err != nil {
		return "", err
	}
	if relative, err := filepath.Rel(dir, ca); err == nil && filepath.IsLocal(relative) {
		return filepath.ToSlash(relative), nil
	}
	return ca, nil
}

// readSubject returns what identifies the holder of the first certificate in a file.
func readSubject(path string) (string, error) {
	text, err := wholefile.Read(path)
	if err != nil {
		return "", err
	}
	for block, rest := pem.Decode(keyfile.Clean(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return "", fmt.Errorf("%s: %w", path, err)
		}
		return certsubject.Holder(certificate)
	}
	return "", fmt.Errorf("%s has no certificate in PEM", path)
}

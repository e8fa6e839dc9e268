package access

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/internal/text/lazyregexp"
	"github.com/hupe1980/rivven-cluster/node/internal/access/certsubject"
)

// A Method is how a client proves who it is. Its value is the third word of a line, and so a part of the file's format.
// Versions that don't know these words refuse the line, because it has more than three.
type Method string

// The methods.
const (
	bySecret      Method = ""
	ByCertificate Method = "cert"
	ByOAuth       Method = "oauth"
)

// These show the lines in errors.
const (
	certificateForm = `"ROLE NAME cert CA_FILE SUBJECT"`
	oauthForm       = `"ROLE NAME oauth ISSUER SUBJECT"`
)

const maxSubjectBytes = 4096

// A Subject is a client's name, together with who must vouch for it.
type Subject struct {
	Method Method
	// Authority is the file with the certificates of a CA, or the URL of an issuer.
	Authority string
	// Name is one of [certsubject.Names], or the claim that identifies the clients of the issuer.
	Name string
}

// key finds a line. A secret and a subject never have the same key, whatever text a client sends, because their methods
// differ.
type key struct {
	method Method
	hash   [sha256.Size]byte
}

func subjectKey(method Method, authority, name string) key {
	return key{method, sha256.Sum256(fmt.Appendf(nil, "%d %s%s", len(authority), authority, name))}
}

// Line returns the line of a token file that makes the subject a principal.
func (s Subject) Line(p Principal) (string, error) {
	s, err := s.checked()
	if err != nil {
		return "", err
	}
	if strings.ContainsAny(s.Authority, " #") {
		s.Authority = `"` + s.Authority + `"`
	}
	return fmt.Sprintf(`%s %s %s %s "%s"`, p.Role, p.Name, s.Method, s.Authority, s.Name), nil
}

// checked returns the subject in the spelling in which it is compared.
func (s Subject) checked() (_ Subject, err error) {
	both := s.Authority + s.Name
	switch {
	case s.Authority == "" || s.Name == "":
		return s, errors.New("the subject or its authority is empty")
	case len(both) > maxSubjectBytes:
		return s, fmt.Errorf("the subject and its authority have %d bytes, want at most %d", len(both), maxSubjectBytes)
	case !utf8.ValidString(both) || strings.ContainsFunc(both, func(r rune) bool { return !unicode.IsPrint(r) }):
		return s, errors.New("the subject or its authority has an invisible character or isn't UTF-8: type it again")
	case hasStrayQuote(s.Authority), s.Method == ByOAuth && hasStrayQuote(s.Name):
		return s, errors.New(`the subject or its authority has a stray quote: use only a pair of " around it`)
	case s.Method == ByCertificate:
		s.Name, err = certsubject.ParseName(s.Name)
		return s, err
	case s.Name != strings.TrimSpace(s.Name):
		return s, errors.New("the subject begins or ends with a space")
	case strings.HasSuffix(s.Name, wildcard):
		return s, errors.New(`a subject is matched whole, so it can't end in "*": give each its own line`)
	}
	return s, nil
}

func hasStrayQuote(word string) bool {
	first, _ := utf8.DecodeRuneInString(word)
	return strings.Contains(word, `"`) || unicode.Is(unicode.Quotation_Mark, first)
}

var (
	// subjectLine captures the method, the authority, the subject and the comment. Quotes know no escapes, because
	// paths and subjects have backslashes of their own.
	subjectLine = lazyregexp.New(strings.NewReplacer("SPACE", `[\s\pZ]`, "WORD", `[^\s\pZ#"][^\s\pZ]*`).Replace(
		`^SPACE*WORDSPACE+WORDSPACE+(WORD)SPACE+("[^"]*"|WORD)SPACE+("[^"]*"|WORD)(SPACE+#.*)?SPACE*$`))

	// strandedSubject matches what would be left of a subject's line with too few words, and would then be a password.
	strandedSubject = lazyregexp.New(`(?i)^\W{0,3}((cert|oauth)([:=].*)?$|(CN|OU|O|C|DC|UID)=[^=]|(URI|DNS):|(https?|spiffe)://)`)
)

// parseSubject takes a whole line.
func parseSubject(line string) (Subject, error) {
	parts := subjectLine().FindStringSubmatch(line)
	if parts == nil {
		return Subject{}, fmt.Errorf("want %s or %s, with double quotes around a path or a subject that has spaces",
			certificateForm, oauthForm)
	}
	s := Subject{Method: Method(parts[1]), Authority: unquote(parts[2]), Name: unquote(parts[3])}
	// In `OU=Team #2,O=Acme` the comment would leave another subject.
	if hasComment := parts[4] != ""; hasComment && s.Method == ByCertificate && s.Name == parts[3] {
		return Subject{}, errors.New("put the subject in double quotes, to show where the comment begins")
	}
	return s.checked()
}

func unquote(word string) string {
	if strings.HasPrefix(word, `"`) {
		return word[1 : len(word)-1]
	}
	return word
}

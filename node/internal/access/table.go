package access

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
)

// entry is one line of a token file. It has either the hash of a secret, or a subject.
type entry struct {
	line      int
	principal Principal
	hash      [sha256.Size]byte
	subject   Subject
}

// table is the content of a token file. It never changes.
type table struct {
	principals []Principal // one for each line
	// byKey has a certificate's line once for each CA in its file.
	byKey   map[key]Principal
	issuers []string
	// clientCAs is nil if no line names a certificate.
	clientCAs *x509.CertPool
}

func readFile(path string) ([]byte, fs.FileMode, error) {
	f, err := os.Open(path) //nolint:gosec // a path of the operator's own
	if err != nil {
		return nil, 0, fmt.Errorf("read the tokens: %w", err)
	}
	defer func() { _ = f.Close() }() // it was only read
	info, err := f.Stat()
	if err != nil {
		return nil, 0, fmt.Errorf("read the tokens: %w", err)
	}
	b, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err != nil {
		return nil, 0, fmt.Errorf("read the tokens: %w", err)
	}
	if len(b) > maxFileBytes {
		return nil, 0, fmt.Errorf("token file %s has more than %d bytes", path, maxFileBytes)
	}
	return b, info.Mode(), nil
}

// readTable adds each file of CAs that it opens to opened.
func readTable(path string, text []byte, mode fs.FileMode, opened caFiles) (*table, error) {
	entries, plain, err := parseTokens(text)
	if err != nil {
		return nil, fmt.Errorf("token file %s: %w", path, err)
	}
	if plain && readableByAll(mode) {
		return nil, fmt.Errorf("token file %s has a token in plain text and is readable by all users of this machine: "+
			`run "chmod o= %s", or store the hashes that "rivven-node access create" prints`, path, path)
	}
	t := &table{byKey: map[key]Principal{}}
	for _, e := range entries {
		if err := t.add(e, filepath.Dir(path), opened); err != nil {
			return nil, fmt.Errorf("token file %s: line %d: %w", path, e.line, err)
		}
	}
	return t, nil
}

// add takes the folder in which a relative path of a CA begins.
func (t *table) add(e entry, dir string, opened caFiles) error {
	var keys []key
	what := "subject"
	switch s := e.subject; s.Method {
	case bySecret:
		what = "token"
		keys = append(keys, key{bySecret, e.hash})
	case ByOAuth:
		keys = append(keys, subjectKey(ByOAuth, s.Authority, s.Name))
		if !slices.Contains(t.issuers, s.Authority) {
			t.issuers = append(t.issuers, s.Authority)
		}
	case ByCertificate:
		cas, err := opened.read(dir, s.Authority)
		if err != nil {
			return err
		}
		if t.clientCAs == nil {
			t.clientCAs = x509.NewCertPool()
		}
		for _, ca := range cas {
			t.clientCAs.AddCert(ca)
			keys = append(keys, certificateKey(ca, s.Name))
		}
	}
	for _, k := range keys {
		if other, isTaken := t.byKey[k]; isTaken {
			return fmt.Errorf("%s and %s have the same %s: give each their own", other.Name, e.principal.Name, what)
		}
	}
	for _, k := range keys {
		t.byKey[k] = e.principal
	}
	t.principals = append(t.principals, e.principal)
	return nil
}

// readableByAll is always false on Windows, where the mode says nothing about access.
func readableByAll(mode fs.FileMode) bool { return mode.Perm()&0o007 != 0 && runtime.GOOS != "windows" }

// parseTokens also reports whether a token is in plain text.
func parseTokens(b []byte) (entries []entry, plain bool, err error) {
	lines, err := splitLines(textfile.Lines(b))
	if err != nil {
		return nil, false, err
	}
	for _, line := range lines {
		number := line.number
		e, isPlain, err := parseEntry(line)
		if err != nil {
			return nil, false, fmt.Errorf("line %d: %w", number, err)
		}
		e.line = number
		if len(entries) == maxTokens {
			return nil, false, fmt.Errorf("line %d: there are more than %d tokens", number, maxTokens)
		}
		entries, plain = append(entries, e), plain || isPlain
	}
	if len(entries) == 0 {
		return nil, false, errNoTokens
	}
	return entries, plain, nil
}

func parseEntry(line tokenLine) (e entry, plain bool, err error) {
	fields := line.words
	switch {
	case len(fields) == 1:
		fields = []string{string(Admin), "admin", fields[0]}
	case len(fields) != 3 && !line.namesSubject():
		return entry{}, false, fmt.Errorf(`it has %d words, want "ROLE NAME TOKEN", %s or %s, `+
			"where a role has no spaces, as in %s", len(fields), certificateForm, oauthForm, kafkaRoleExample)
	}
	e.principal = Principal{Name: fields[1], Role: Role(fields[0])}
	if err := e.principal.Role.check(); err != nil {
		return entry{}, false, err
	}
	if err := CheckName(e.principal.Name); err != nil {
		return entry{}, false, err
	}
	if line.namesSubject() {
		e.subject, err = parseSubject(line.text)
		return e, false, err
	}
	token := fields[2]
	if strandedSubject().MatchString(token) {
		return entry{}, false, fmt.Errorf("its token looks like a part of a subject, which anybody could send as a "+
			"password: write %s or %s", certificateForm, oauthForm)
	}
	if len(token) > maxTokenBytes {
		return entry{}, false, fmt.Errorf("the token of %s has %d bytes, at most %d are allowed",
			e.principal.Name, len(token), maxTokenBytes)
	}
	text, hashed := strings.CutPrefix(token, hashPrefix)
	if !hashed {
		e.hash = sha256.Sum256([]byte(token))
		return e, true, nil
	}
	hash, err := hex.DecodeString(text)
	if err != nil || copy(e.hash[:], hash) != sha256.Size || len(hash) != sha256.Size {
		return entry{}, false, fmt.Errorf("the hash of %s is not %d hexadecimal digits",
			e.principal.Name, 2*sha256.Size)
	}
	return e, false, nil
}

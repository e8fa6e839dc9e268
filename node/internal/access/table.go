package access

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
	"github.com/hupe1980/rivven-cluster/node/internal/access/oauth"
)

// entry is one line of a token file. It has either the hash of a secret, or a subject.
type entry struct {
	line      int
	principal Principal
	hash      [sha256.Size]byte
	subject   Subject
	// isPlain means that the secret stands in the file, and isLone that nothing else stands in its line.
	isPlain, isLone bool

	// resolve sets the rest. A certificate's line has a key for each CA in its file.
	keys   []key
	cas    []*x509.Certificate
	issuer oauth.Issuer
}

// table has the lines of a token file that count. It never changes.
type table struct {
	entries     []entry
	byKey       map[key]Principal
	issuerLines issuerLines
	// issuers are those that the entries name.
	issuers []oauth.Issuer
	cas     []*x509.Certificate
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

// readTable returns the lines that count, even with an error. A wrong line admits nobody, and has no effect on the
// others, or a typo would cancel a revocation. There are two exceptions, where the intention is in doubt:
//
//   - Two lines with the same credential both admit nobody, even if one is wrong anyway. It may be meant to narrow
//     the other's role.
//   - In a file with any fault, lone words admit nobody. An editor that wraps "read-only bob TOKEN" before its last
//     word would otherwise make bob an admin.
//
// It adds each file of CAs that it opens to opened.
func readTable(path string, text []byte, mode fs.FileMode, opened caFiles) (*table, error) {
	dir, wrong := filepath.Dir(path), WrongLines{}
	lines, ofIssuers := splitLines(textfile.Lines(text))
	t := &table{byKey: map[key]Principal{}, issuerLines: readIssuers(ofIssuers, dir, wrong)}
	entries := parseEntries(lines, wrong)
	for i := range entries {
		e := &entries[i]
		if err := e.resolve(dir, opened, t.issuerLines); err != nil {
			wrong.note(e.line, err)
		}
		if e.isPlain && readableByAll(mode) {
			wrong.note(e.line, fmt.Errorf("it has a token in plain text, and the file is readable by all users of this "+
				`machine: run "chmod o= %s", or store the hashes that "rivven-node access create" prints`, path))
		}
	}
	noteDuplicates(entries, wrong)
	for _, e := range entries {
		if e.isLone && len(wrong) > 0 {
			wrong.note(e.line, errors.New(`it may be half of a wrong line: write "admin NAME TOKEN" if it is a token`))
		}
		if wrong[e.line] == nil {
			t.add(e)
		}
	}
	switch {
	case len(wrong) > 0:
		return t, fmt.Errorf("token file %s: %w", path, wrong)
	case len(t.entries) == 0:
		return t, fmt.Errorf("token file %s: %w", path, ErrNoTokens)
	}
	return t, nil
}

// resolve takes the folder in which a relative path of a CA begins.
func (e *entry) resolve(dir string, opened caFiles, issuers issuerLines) (err error) {
	switch s := e.subject; s.Method {
	case bySecret:
		e.keys = []key{{bySecret, e.hash}}
	case ByOAuth:
		e.issuer, err = issuers.find(s.Authority)
		e.keys = []key{oauthKey(s.Authority, e.issuer.Claim, s.Name)}
	case ByCertificate:
		e.cas, err = opened.read(dir, s.Authority)
		for _, ca := range e.cas {
			e.keys = append(e.keys, certificateKey(ca, s.Name))
		}
	}
	return err
}

func noteDuplicates(entries []entry, wrong WrongLines) {
	first := map[key]entry{}
	for _, e := range entries {
		what := "subject"
		if e.subject.Method == bySecret {
			what = "token"
		}
		for _, k := range e.keys {
			other, isTaken := first[k]
			switch {
			case !isTaken:
				first[k] = e
			case other.line != e.line:
				wrong.note(other.line, fmt.Errorf("line %d has the same %s: give each their own", e.line, what))
				wrong.note(e.line, fmt.Errorf("line %d has the same %s: give each their own", other.line, what))
			}
		}
	}
}

func (t *table) add(e entry) {
	t.entries = append(t.entries, e)
	for _, k := range e.keys {
		t.byKey[k] = e.principal
	}
	if e.subject.Method == ByOAuth && !slices.Contains(t.issuers, e.issuer) {
		t.issuers = append(t.issuers, e.issuer)
	}
	for _, ca := range e.cas {
		if !slices.Contains(t.cas, ca) {
			t.cas = append(t.cas, ca)
		}
	}
}

// readableByAll is always false on Windows, where the mode says nothing about access.
func readableByAll(mode fs.FileMode) bool { return mode.Perm()&0o007 != 0 && runtime.GOOS != "windows" }

// parseEntries also returns an entry for a wrong line whose credential can be read, so that duplicates are found.
func parseEntries(lines []tokenLine, wrong WrongLines) (entries []entry) {
	for i, line := range lines {
		e, badCredential := parseCredential(line)
		e.line = line.number
		principal, badPrincipal := parsePrincipal(line)
		e.principal = principal
		if err := cmp.Or(line.check(len(lines) == 1), badPrincipal, badCredential); err != nil {
			wrong.note(line.number, err)
		}
		if i >= maxTokens {
			wrong.note(line.number, fmt.Errorf("there are more than %d tokens", maxTokens))
		}
		if badCredential == nil {
			entries = append(entries, e)
		}
	}
	return entries
}

func parsePrincipal(line tokenLine) (Principal, error) {
	switch words := len(line.words); {
	case words == 1:
		return Principal{Name: "admin", Role: Admin}, nil
	case words != 3 && !line.namesSubject():
		return Principal{}, fmt.Errorf(`it has %d words, want "ROLE NAME TOKEN", %s or %s, `+
			"where a role has no spaces, as in %s", words, certificateForm, oauthForm, kafkaRoleExample)
	}
	p := Principal{Name: line.words[1], Role: Role(line.words[0])}
	return p, cmp.Or(p.Role.Check(), CheckName(p.Name))
}

func parseCredential(line tokenLine) (e entry, err error) {
	if line.namesSubject() {
		e.subject, err = parseSubject(line.text)
		return e, err
	}
	token := line.words[len(line.words)-1]
	e.isLone = len(line.words) == 1
	if strandedSubject().MatchString(token) {
		return e, fmt.Errorf("its token looks like a part of a subject, which anybody could send as a "+
			"password: write %s or %s", certificateForm, oauthForm)
	}
	if len(token) > maxTokenBytes {
		return e, fmt.Errorf("its token has %d bytes, at most %d are allowed", len(token), maxTokenBytes)
	}
	if strings.HasPrefix(token, hashPrefix) {
		e.hash, err = parseHash(token)
		return e, err
	}
	e.hash = sha256.Sum256([]byte(token))
	e.isPlain = true
	return e, nil
}

func parseHash(text string) ([sha256.Size]byte, error) {
	hash, err := hex.DecodeString(strings.TrimPrefix(text, hashPrefix))
	if err != nil || len(hash) != sha256.Size {
		return [sha256.Size]byte{}, fmt.Errorf("its hash is not %d hexadecimal digits", 2*sha256.Size)
	}
	return [sha256.Size]byte(hash), nil
}

package access

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
)

// Principal is a user or program that was given a token.
type Principal struct {
	Name string
	Role Role
}

// Limits of a token file.
const (
	maxFileBytes  = 1 << 20
	maxTokens     = 1000
	maxTokenBytes = 4096
)

const hashPrefix = "sha256:"

var errNoTokens = errors.New(`there is no token in it: "rivven-node access create" makes one`)

var namePattern = regexp.MustCompile(`^[A-Za-z0-9._@-]{1,64}$`)

// CheckName returns an error unless name can be the name of a principal: 1 to 64 letters, digits, '.', '_', '@' and '-'.
func CheckName(name string) error {
	if !namePattern.MatchString(name) {
		return fmt.Errorf("name %.70q is not 1 to 64 letters, digits, '.', '_', '@' or '-'", name)
	}
	return nil
}

// NewToken returns a random token, and the line of a token file that accepts it. The line contains only the hash of the token.
func NewToken(p Principal) (token, line string) {
	var secret [32]byte
	_, _ = rand.Read(secret[:]) // it never fails
	token = "rivven_" + base64.RawURLEncoding.EncodeToString(secret[:])
	hash := sha256.Sum256([]byte(token))
	return token, fmt.Sprintf("%s %s %s%x", p.Role, p.Name, hashPrefix, hash)
}

type entry struct {
	hash      [sha256.Size]byte
	principal Principal
}

// Tokens are the tokens in a file. They are safe for concurrent use.
type Tokens struct {
	path string
	log  *zap.Logger

	mu      sync.Mutex
	entries []entry
	read    os.FileInfo // of the file when it was last read, nil if it did not exist or shrank meanwhile
	removed removals
	fault   error // of the last reading
}

// OpenTokens reads a token file. The error contains the line of the first fault. Later changes of the file take effect with the next
// request. If the changed file is faulty, the log says so, and the tokens that were read before remain valid.
// A file without tokens is an error too, but it revokes them all.
func OpenTokens(path string, log *zap.Logger) (*Tokens, error) {
	t := &Tokens{path: path, log: log}
	return t, t.Reload()
}

// Reload reads the file even if it seems unchanged. After an error, the tokens that were read
// before remain valid, unless the file has no tokens.
func (t *Tokens) Reload() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.load()
}

// Fault returns the reason why the file's present content is refused, or nil. A node doesn't start with such a file.
// The error may quote a word of the file. t may be nil.
func (t *Tokens) Fault() error {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.refresh()
	return t.fault
}

func (t *Tokens) load() (err error) {
	defer func() { t.fault = err }()
	t.read, _ = os.Stat(t.path) // before reading, so that a change meanwhile is noticed
	text, mode, err := readFile(t.path)
	if err != nil {
		return err
	}
	if t.read != nil && int64(len(text)) < t.read.Size() {
		t.read = nil // times are coarse, so the finished file may look like the previous one
	}
	entries, err := parseFile(t.path, text, mode)
	switch {
	case err == nil, errors.Is(err, errNoTokens):
		t.removed.note(t.entries, entries)
		t.entries = entries
	case len(t.entries) == 0:
		t.entries = t.removed.justEmptied()
	}
	return err
}

// Authenticate returns the principal who was given the token. If the token has just gone from the file, the file may be
// half written, so Authenticate waits up to 750 ms for the token to come back.
func (t *Tokens) Authenticate(token string) (Principal, bool) {
	hash := sha256.Sum256([]byte(token))
	for {
		entries, left := t.current(hash)
		principal, ok := find(entries, hash)
		if ok || left <= 0 {
			return principal, ok
		}
		time.Sleep(min(left, rewritePoll))
	}
}

// Principals returns those who have a token, in the order of the file.
func (t *Tokens) Principals() []Principal {
	entries, _ := t.current([sha256.Size]byte{})
	principals := make([]Principal, len(entries))
	for i, e := range entries {
		principals[i] = e.principal
	}
	return principals
}

// Fingerprint is equal for two files that give the same tokens the same names and roles, whatever their order and their
// comments. It is 0 only if t is nil.
func (t *Tokens) Fingerprint() (sum uint64) {
	if t == nil {
		return 0
	}
	entries, _ := t.current([sha256.Size]byte{})
	for _, e := range entries {
		hash := sha256.Sum256(fmt.Appendf(nil, "%x %q %q", e.hash, e.principal.Name, e.principal.Role))
		sum += binary.BigEndian.Uint64(hash[:])
	}
	return sum | 1
}

func find(entries []entry, hash [sha256.Size]byte) (Principal, bool) {
	var found *Principal
	for _, e := range entries {
		if subtle.ConstantTimeCompare(hash[:], e.hash[:]) == 1 {
			found = &e.principal
		}
	}
	if found == nil {
		return Principal{}, false
	}
	return *found, true
}

// current returns the valid tokens, and for how long the token with this hash may still come back.
func (t *Tokens) current(hash [sha256.Size]byte) ([]entry, time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.refresh()
	return t.entries, t.removed.timeLeft(hash)
}

// refresh reads the file again if it has changed.
func (t *Tokens) refresh() {
	info, err := os.Stat(t.path)
	if err != nil {
		info = nil
	}
	if sameFile(info, t.read) {
		return
	}
	switch err := t.load(); {
	case errors.Is(err, errNoTokens):
		t.log.Warn("all tokens are revoked unless their file is being rewritten, and the node needs one to start again", zap.Error(err))
	case err != nil:
		t.log.Error("new token file refused, the previous tokens remain valid", zap.Error(err))
	default:
		t.log.Info("token file read again", zap.String("file", t.path), zap.Int("tokens", len(t.entries)))
	}
}

func sameFile(a, b os.FileInfo) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size() && a.Mode() == b.Mode()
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

func parseFile(path string, text []byte, mode fs.FileMode) ([]entry, error) {
	entries, plain, err := parseTokens(text)
	if err != nil {
		return nil, fmt.Errorf("token file %s: %w", path, err)
	}
	if plain && readableByAll(mode) {
		return nil, fmt.Errorf("token file %s has a token in plain text and is readable by all users of this machine: run \"chmod o= %s\", or store the hashes that \"rivven-node access create\" prints", path, path)
	}
	return entries, nil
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
		e, isPlain, err := parseEntry(line.words)
		if err != nil {
			return nil, false, fmt.Errorf("line %d: %w", number, err)
		}
		for _, other := range entries {
			if other.hash == e.hash {
				return nil, false, fmt.Errorf("line %d: %s and %s have the same token: give each their own", number, other.principal.Name, e.principal.Name)
			}
		}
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

func parseEntry(fields []string) (e entry, plain bool, err error) {
	switch len(fields) {
	case 1:
		fields = []string{string(Admin), "admin", fields[0]}
	case 3:
	default:
		return entry{}, false, fmt.Errorf("it has %d words, want \"ROLE NAME TOKEN\", where a role has no spaces, as in %s", len(fields), kafkaRoleExample)
	}
	e.principal = Principal{Name: fields[1], Role: Role(fields[0])}
	if err := e.principal.Role.check(); err != nil {
		return entry{}, false, err
	}
	if err := CheckName(e.principal.Name); err != nil {
		return entry{}, false, err
	}
	token := fields[2]
	if len(token) > maxTokenBytes {
		return entry{}, false, fmt.Errorf("the token of %s has %d bytes, at most %d are allowed", e.principal.Name, len(token), maxTokenBytes)
	}
	text, hashed := strings.CutPrefix(token, hashPrefix)
	if !hashed {
		e.hash = sha256.Sum256([]byte(token))
		return e, true, nil
	}
	hash, err := hex.DecodeString(text)
	if err != nil || copy(e.hash[:], hash) != sha256.Size || len(hash) != sha256.Size {
		return entry{}, false, fmt.Errorf("the hash of %s is not %d hexadecimal digits", e.principal.Name, 2*sha256.Size)
	}
	return e, false, nil
}

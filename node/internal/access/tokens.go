package access

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/text/lazyregexp"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/access/oauth"
)

// Principal is a user or program that has a line in the token file.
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

var namePattern = lazyregexp.New(`^[A-Za-z0-9._@-]{1,64}$`)

// CheckName returns an error unless name can be the name of a principal: 1 to 64 letters, digits, '.', '_', '@' and '-'.
func CheckName(name string) error {
	if !namePattern().MatchString(name) {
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

// Tokens are the tokens in a file. They are safe for concurrent use.
type Tokens struct {
	path     string
	log      *zap.Logger
	refusals refusalLog

	mu      sync.Mutex
	table   *table      // it is never nil, and is replaced as a whole
	read    os.FileInfo // of the file when it was last read, nil if it did not exist or shrank meanwhile
	removed removals
	fault   error // of the last reading
	// caFiles has the files that the last reading has opened, even if it failed. They were last looked at at casSeenAt.
	caFiles   caFiles
	casSeenAt time.Time
	// verifier is nil until FollowIssuers.
	verifier *oauth.Verifier
}

// OpenTokens reads a token file. The error contains the line of the first fault. Later changes of the file take effect with the next
// request. If the changed file is faulty, the log says so, and the tokens that were read before remain valid.
// A file without tokens is an error too, but it revokes them all.
func OpenTokens(path string, log *zap.Logger) (*Tokens, error) {
	t := &Tokens{path: path, log: log, table: &table{}}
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
	t.caFiles = caFiles{}
	text, mode, err := readFile(t.path)
	if err != nil {
		return err
	}
	if t.read != nil && int64(len(text)) < t.read.Size() {
		t.read = nil // times are coarse, so the finished file may look like the previous one
	}
	next, err := readTable(t.path, text, mode, t.caFiles)
	switch {
	case err == nil:
		t.replace(next)
	case errors.Is(err, errNoTokens):
		t.replace(&table{})
	case len(t.table.principals) == 0:
		t.table = t.removed.justEmptied()
	}
	if t.verifier != nil {
		t.verifier.Follow(t.table.issuers)
	}
	return err
}

func (t *Tokens) replace(next *table) {
	t.removed.note(t.table, next)
	t.table = next
}

// Authenticate returns the principal who was given a secret token.
func (t *Tokens) Authenticate(token string) (Principal, bool) { return t.Lookup(Secret(token)) }

// Lookup returns the principal whose line a proof matches now, whether or not the proof has expired. If that line has
// just gone from the file, the file may be half written, so Lookup waits up to 750 ms for the line to come back.
func (t *Tokens) Lookup(p Proof) (Principal, bool) {
	for {
		table, left := t.current(p.key)
		principal, ok := table.byKey[p.key]
		if ok || left <= 0 {
			return principal, ok
		}
		time.Sleep(min(left, rewritePoll))
	}
}

// Principals returns one principal for each line, in the order of the file.
func (t *Tokens) Principals() []Principal {
	table, _ := t.current(key{})
	return slices.Clone(table.principals)
}

// Fingerprint is equal for two files that give the same tokens and subjects the same names and roles, whatever their
// order, their comments and the paths of their CAs. It is 0 only if t is nil.
func (t *Tokens) Fingerprint() (sum uint64) {
	if t == nil {
		return 0
	}
	table, _ := t.current(key{})
	for k, p := range table.byKey { // nodes of two versions compare this, so a secret's method adds nothing
		hash := sha256.Sum256(fmt.Appendf(nil, "%s%x %q %q", k.method, k.hash, p.Name, p.Role))
		sum += binary.BigEndian.Uint64(hash[:])
	}
	return sum | 1
}

// current returns the valid lines, and for how long the line with this key may still come back.
func (t *Tokens) current(k key) (*table, time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.refresh()
	return t.table, t.removed.timeLeft(k)
}

// refresh reads the file again if it or one of its CAs has changed.
func (t *Tokens) refresh() {
	info, err := os.Stat(t.path)
	if err != nil {
		info = nil
	}
	if sameFile(info, t.read) && !t.haveCAsChanged() {
		return
	}
	switch err := t.load(); {
	case errors.Is(err, errNoTokens):
		t.log.Warn("all tokens are revoked unless their file is being rewritten, and the node needs one to start again", zap.Error(err))
	case err != nil:
		t.log.Error("new token file refused, the previous tokens remain valid", zap.Error(err))
	default:
		t.log.Info("token file read again", zap.String("file", t.path), zap.Int("tokens", len(t.table.principals)))
	}
}

// caCheckInterval spares each request a look at every file of CAs.
const caCheckInterval = 250 * time.Millisecond

func (t *Tokens) haveCAsChanged() bool {
	if len(t.caFiles) == 0 || time.Since(t.casSeenAt) < caCheckInterval {
		return false
	}
	t.casSeenAt = time.Now()
	return t.caFiles.haveChanged()
}

func sameFile(a, b os.FileInfo) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size() && a.Mode() == b.Mode()
}

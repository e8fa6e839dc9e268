package access

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/text/lazyregexp"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/access/oauth"
)

// Principal is a user or program with a credential.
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

// unreadableTime is how long the last content of a file counts once the node can't read it. It bridges a remount or a
// shortage of descriptors, and bounds the delay of a revocation in such a file.
const unreadableTime = time.Minute

// ErrNoTokens is the fault of a file that has no wrong line, and no other either.
var ErrNoTokens = errors.New(`there is no token in it: "rivven-node access create" makes one`)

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
	token, hash := NewSecret()
	return token, fmt.Sprintf("%s %s %s", p.Role, p.Name, hash)
}

// NewSecret returns a random token, and its hash as a line has it.
func NewSecret() (token, hash string) {
	var secret [32]byte
	_, _ = rand.Read(secret[:]) // it never fails
	token = "rivven_" + base64.RawURLEncoding.EncodeToString(secret[:])
	return token, fmt.Sprintf("%s%x", hashPrefix, sha256.Sum256([]byte(token)))
}

// Tokens are the credentials that a node accepts: those of the cluster's users, and those in its token file. They are
// safe for concurrent use.
type Tokens struct {
	path      string // empty if the node has no file
	log       *zap.Logger
	refusals  refusalLog
	forbidden refusedUsers
	meter     rateMeter
	heldBack  atomic.Pointer[HeldBack]

	// directory is never nil. It changes under mu. caughtUp and trusted are closed when its doubts end.
	directory         atomic.Pointer[Directory]
	caughtUp, trusted chan struct{}

	mu      sync.Mutex
	table   *table      // it is never nil, and is replaced as a whole
	read    os.FileInfo // of the file when it was last read, nil if it did not exist or shrank meanwhile
	removed removals
	fault   error // of the last reading
	readAt  time.Time
	// unreadableSince is zero if the last reading has got the file's content.
	unreadableSince time.Time
	// caFiles has the files that the last reading has opened, even if it failed. They were last looked at at casSeenAt.
	caFiles   caFiles
	casSeenAt time.Time
	// verifier is nil until FollowIssuers.
	verifier *oauth.Verifier
	// issuers and clientCAs are those of the file and of the directory. clientCAs is nil if there are none.
	issuers   []oauth.Issuer
	clientCAs *x509.CertPool
}

// OpenTokens reads a token file, whose later changes take effect with the next request. The result can be used even
// with an error, which is that of [Tokens.Fault].
func OpenTokens(path string, log *zap.Logger) (*Tokens, error) {
	t := WithoutFile(log)
	t.path = path
	return t, t.Reload()
}

// WithoutFile returns the tokens of a node that has no token file.
func WithoutFile(log *zap.Logger) *Tokens {
	t := &Tokens{log: log, table: &table{}}
	t.directory.Store(&Directory{})
	return t
}

// IsUnreadable reports whether a fault means that the file's content is unknown. A node doesn't start with such a file.
func IsUnreadable(fault error) bool {
	_, hasWrongLines := errors.AsType[WrongLines](fault)
	return fault != nil && !hasWrongLines && !errors.Is(fault, ErrNoTokens)
}

// Reload reads the file even if it seems unchanged.
func (t *Tokens) Reload() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.load()
}

// Fault returns nil, [WrongLines], [ErrNoTokens], or the reason why the file can't be read. The error may quote a word
// of the file. t may be nil.
func (t *Tokens) Fault() error {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.refresh()
	if errors.Is(t.fault, ErrNoTokens) && t.directory.Load().IsInUse {
		return nil
	}
	return t.fault
}

func (t *Tokens) load() (err error) {
	defer func() { t.fault = err }()
	t.read, _ = os.Stat(t.path) // before reading, so that a change meanwhile is noticed
	t.readAt = time.Now()
	t.caFiles = caFiles{}
	text, mode, err := readFile(t.path)
	if err != nil {
		if t.unreadableSince.IsZero() {
			t.unreadableSince = t.readAt
		}
		if t.readAt.Sub(t.unreadableSince) >= unreadableTime {
			t.replace(&table{issuerLines: t.table.issuerLines})
		}
		return err
	}
	t.unreadableSince = time.Time{}
	if t.read != nil && int64(len(text)) < t.read.Size() {
		t.read = nil // times are coarse, so the finished file may look like the previous one
	}
	next, err := readTable(t.path, text, mode, t.caFiles)
	t.replace(next)
	return err
}

func (t *Tokens) replace(next *table) {
	t.removed.note(t.table, next)
	t.table = next
	t.trustAuthorities()
}

// Authenticate returns the principal who was given a secret token.
func (t *Tokens) Authenticate(token string) (Principal, bool) { return t.Lookup(Secret(token)) }

// Lookup returns the principal whom a proof matches now, whether or not the proof has expired. While there is a
// [Tokens.Doubt], it finds only the admins of the file that the cluster isn't known to have revoked or demoted.
func (t *Tokens) Lookup(p Proof) (Principal, bool) {
	d := t.directory.Load()
	principal, ok := t.lookupIn(d, p)
	if d.Doubt == nil {
		return principal, ok
	}
	if inFile, _ := t.lookupLine(p); inFile.Role != Admin || principal.Role != Admin {
		return Principal{}, false
	}
	return principal, true
}

// LookupDespiteDoubt may find a principal whose revocation the node has missed.
func (t *Tokens) LookupDespiteDoubt(p Proof) (Principal, bool) {
	return t.lookupIn(t.directory.Load(), p)
}

func (t *Tokens) lookupIn(d *Directory, p Proof) (Principal, bool) {
	if principal, isDecided := d.decide(p.key); isDecided {
		return principal, principal.Role != ""
	}
	principal, hasLine := t.lookupLine(p)
	if !hasLine || d.closedNames[principal.Name] {
		return Principal{}, false
	}
	return principal, true
}

// lookupLine waits up to 750 ms for a line that has just gone from the file, which may be half written.
func (t *Tokens) lookupLine(p Proof) (Principal, bool) {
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
func (t *Tokens) Principals() (principals []Principal) {
	table, _ := t.current(key{})
	for _, e := range table.entries {
		principals = append(principals, e.principal)
	}
	return principals
}

// Fingerprint is equal for two files that give the same tokens and subjects the same names and roles, whatever their
// order, their comments and the paths of their CAs. It is 0 only if there is no file. t may be nil.
func (t *Tokens) Fingerprint() (sum uint64) {
	if t == nil || t.path == "" {
		return 0
	}
	table, _ := t.current(key{})
	for k, p := range table.byKey { // nodes of two versions compare this, so a secret's method adds nothing
		hash := sha256.Sum256(fmt.Appendf(nil, "%s%x %q %q", k.method, k.hash, p.Name, p.Role))
		sum += binary.BigEndian.Uint64(hash[:])
	}
	for url, i := range table.issuerLines {
		hash := sha256.Sum256(fmt.Appendf(nil, "%q %q %t %t", url, i.Claim, i.AllowsNoAudience, i.AllowsHTTP))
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

// faultRetry is the time between two readings of a faulty file. Some faults, such as a shortage of descriptors or a
// wrong owner, end without a visible change.
const faultRetry = time.Second

// refresh reads the file again if it or one of its CAs has changed.
func (t *Tokens) refresh() {
	if t.path == "" {
		return
	}
	info, err := os.Stat(t.path)
	if err != nil {
		info = nil
	}
	isRetryDue := t.fault != nil && time.Since(t.readAt) >= faultRetry
	if sameFile(info, t.read) && !t.haveCAsChanged() && !isRetryDue {
		return
	}
	before := t.fault
	switch err := t.load(); {
	case err == nil:
		t.log.Info("token file read again", zap.String("file", t.path), zap.Int("tokens", len(t.table.entries)))
	case before == nil || before.Error() != err.Error():
		t.LogFault(err)
	}
}

// LogFault says what a fault of the file means.
func (t *Tokens) LogFault(fault error) {
	switch {
	case errors.Is(fault, ErrNoTokens):
		t.log.Warn("the token file admits nobody", zap.Error(fault))
	case IsUnreadable(fault):
		t.log.Error("can't read the token file, so its tokens will end", zap.Duration("within", unreadableTime), zap.Error(fault))
	default:
		t.log.Error("the token file has wrong lines, which admit nobody", zap.Error(fault))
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

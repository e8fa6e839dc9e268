package access

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/access/oauth"
)

// The reasons for refusing a client, beside those of package oauth. Their texts are constant, so they can go to the log
// and to the client.
var (
	ErrUnknownToken       = errors.New(`the token is missing or wrong: "rivven-node access create" makes one`)
	ErrForeignIssuer      = errors.New("no user has the token's issuer")
	ErrNoLine             = errors.New("no user has this subject together with its CA or issuer")
	ErrForeignCertificate = errors.New("no user's CA has issued the client's certificate")
	ErrCertificateExpired = errors.New("the client's certificate or its CA has expired, or isn't valid yet")
	ErrCertificateUsage   = errors.New("the client's certificate lacks the extended key usage clientAuth")
)

// maxBearerLifetime limits how long one check of an OAuth token counts. Someone who has stolen an issuer's key could
// otherwise keep a connection for years after the key was withdrawn.
const maxBearerLifetime = time.Hour

// A Proof says what a client has shown. It contains no secret, and grants nothing without its line in the token file.
// The zero value matches no line.
type Proof struct {
	key key
	// Subject is empty for a secret. Otherwise a CA or an issuer has vouched for it.
	Subject string
	// Expires is zero for a secret.
	Expires time.Time
}

// HasExpired reports whether the client must prove again who it is.
func (p Proof) HasExpired() bool { return !p.Expires.IsZero() && !time.Now().Before(p.Expires) }

// Secret returns the proof of a client that has sent a token as it is.
func Secret(token string) Proof { return Proof{key: key{bySecret, sha256.Sum256([]byte(token))}} }

// FollowIssuers lets the verifier get the keys of the issuers that the file names, now and after each change. Without
// it, all OAuth tokens are refused.
func (t *Tokens) FollowIssuers(verifier *oauth.Verifier) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.verifier = verifier
	verifier.Follow(t.issuers)
}

// Outages returns the issuers of the file whose keys can't be fetched. The node calls it regularly after FollowIssuers,
// so that a new issuer's keys are there before its first client, and a former issuer is no longer asked.
func (t *Tokens) Outages() []oauth.Outage {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.refresh()
	if t.removed.timeLeftFor(ByOAuth) <= 0 {
		t.verifier.KeepOnly(t.issuers)
	}
	return t.verifier.Outages()
}

// Bearer returns the proof for a secret, or for the token of an issuer. Only the latter can fail, and can take up to
// five seconds if its key is new. After [ErrNoLine], the result has the subject.
func (t *Tokens) Bearer(ctx context.Context, text string) (Proof, error) {
	secret := Secret(text)
	if !oauth.LooksLikeToken(text) {
		return secret, nil
	}
	if _, isSecret := t.Lookup(secret); isSecret {
		return secret, nil
	}
	token, err := oauth.Parse(text)
	if err != nil {
		return Proof{}, err
	}
	issuer, verifier := t.awaitIssuer(token.Issuer)
	if verifier == nil {
		return Proof{}, ErrForeignIssuer
	}
	subject := token.Subject(issuer)
	p := Proof{key: oauthKey(issuer.URL, issuer.Claim, subject), Subject: subject, Expires: token.Expires}
	_, hasLine := t.Lookup(p)
	if err := verifier.Verify(ctx, token); err != nil {
		return Proof{}, err
	}
	if !hasLine {
		return Proof{Subject: subject}, ErrNoLine
	}
	if latest := time.Now().Add(maxBearerLifetime); p.Expires.After(latest) {
		p.Expires = latest
	}
	return p, nil
}

// awaitIssuer returns a nil verifier unless an issuer is followed. It waits like [Tokens.Lookup] while the file may be
// half written, because the issuer's options may still change.
func (t *Tokens) awaitIssuer(url string) (oauth.Issuer, *oauth.Verifier) {
	t.awaitRewrite(ByOAuth)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.verifier != nil {
		if issuer, isFollowed := t.verifier.Followed(url); isFollowed {
			return issuer, t.verifier
		}
	}
	return oauth.Issuer{}, nil
}

// refusalInterval is the least time between two lines of the log with the same reason.
const refusalInterval = 10 * time.Second

// refusalLog has the time of the last line for each reason, so that a flood with one reason hides no other.
type refusalLog struct {
	mu       sync.Mutex
	loggedAt map[error]time.Time
}

func (l *refusalLog) isDue(reason error) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.loggedAt[reason]) < refusalInterval {
		return false
	}
	if l.loggedAt == nil {
		l.loggedAt = map[error]time.Time{}
	}
	l.loggedAt[reason] = time.Now()
	return true
}

// LogRefusal logs at a limited rate that a client couldn't sign in. The reason must be an error with a constant
// identity. Of all that the client has sent, the line contains only a subject that a CA or an issuer has vouched for.
func (t *Tokens) LogRefusal(log *zap.Logger, remote string, p Proof, reason error) {
	if !t.refusals.isDue(reason) {
		return
	}
	fields := []zap.Field{zap.String("remote", remote), zap.String("reason", "sign_in"), zap.Error(reason)}
	if p.Subject != "" {
		fields = append(fields, zap.String("subject", fmt.Sprintf("%.*s", maxSubjectBytes, p.Subject)))
	}
	log.Warn("refused a client", fields...)
}

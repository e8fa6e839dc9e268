package wire

import (
	"crypto/tls"
	"errors"
	"net"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/localuser"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
)

// A client signs in with its certificate or with SASL, and SASL counts if it does both. Either gives a proof, whose
// line in the token file is looked up again for each request.
//
// A proof can end in two ways, which clients must be able to tell apart:
//
//   - Its line is removed. Requests then get Kafka's codes for a lack of rights, and clients give up.
//   - It expires. The connection then ends without any such code, as on Kafka, and the client comes back with its next
//     token or certificate. A request that has begun before that is still answered.

var errNotSignedIn = errors.New("the client has no valid token: use SASL PLAIN with a token as the password, " +
	"OAUTHBEARER, or a certificate")

// session is what a connection knows about its client. It changes only in requests that run alone, so it needs no lock.
type session struct {
	sasl
	// needsNoCredential was true when the connection began. If the cluster gets its first user, the connection ends, so
	// that a client whose password was ignored so far can authenticate.
	needsNoCredential bool
	// localUser has opened the connection, and userRefusal says why that user isn't served. Both are set before the
	// first request, and only if the server checks users. The local secret ends the refusal.
	localUser   localuser.User
	userRefusal error
	// unknownCertificate is a valid certificate that has no line, or nil.
	unknownCertificate *access.Proof
}

// identity is who has signed in on a connection. Other goroutines than the connection's own read it too.
type identity struct {
	name  string
	proof access.Proof
}

// beginSession finds out all that can be known about the client before its first request.
func (c *Conn) beginSession() error {
	c.needsNoCredential = !c.server.Tokens.AreRequired()
	if c.needsNoCredential && c.server.ChecksUsers {
		c.localUser, c.userRefusal = localuser.Check(c.socket.LocalAddr(), c.socket.RemoteAddr())
	}
	secure, usesTLS := c.socket.(*tls.Conn)
	switch {
	case c.userRefusal != nil: // another user of the machine is treated like a client without a valid token
		c.setToNow(&c.unauthenticatedSince)
	case c.needsNoCredential:
		c.belongTo(c.host())
	case usesTLS:
		if err := secure.Handshake(); err != nil {
			return err
		}
		c.signInByCertificate(secure.ConnectionState())
	}
	return nil
}

// signInByCertificate leaves a client whose certificate has no line free to use SASL.
func (c *Conn) signInByCertificate(state tls.ConnectionState) {
	if len(state.VerifiedChains) == 0 {
		return
	}
	if principal, proof, hasLine := c.server.Tokens.Certificate(state.VerifiedChains); hasLine {
		c.signInAs(principal, proof)
	} else {
		c.unknownCertificate = &proof
	}
}

// explainStranger says why a client has no role. That its certificate has no line is logged only now that it matters.
func (c *Conn) explainStranger() error {
	if c.userRefusal != nil {
		return c.userRefusal
	}
	if c.unknownCertificate == nil || c.identity.Load() != nil {
		return errNotSignedIn
	}
	c.server.Tokens.LogRefusal(c.server.Log, c.remote, *c.unknownCertificate, access.ErrNoLine)
	return access.ErrNoLine
}

func (c *Conn) signInAs(principal access.Principal, proof access.Proof) {
	c.identity.Store(&identity{principal.Name, proof})
	c.unauthenticatedSince.Store(0)
	c.belongTo(principal.Name)
}

// belongTo counts the connection and its requests towards a user's shares.
func (c *Conn) belongTo(user string) {
	c.userCtx = fairshare.WithUser(c.ctx, user)
	c.server.seat(c, user)
}

// noteRefusedSignIn counts, logs and audits a refusal. The reason must be a constant error.
func (c *Conn) noteRefusedSignIn(proof access.Proof, reason error, step, result string) {
	c.server.Meters.Count(meters.NotSignedIn)
	c.server.Tokens.LogRefusal(c.server.Log, c.remote, proof, reason)
	record := c.auditRecord(access.Principal{}, step, 0)
	record.Result = result
	record.Detail = reason.Error()
	c.server.Audit.WriteRefusal(record)
}

// authenticate looks up the line again for each request, so that revoking it takes effect on open connections. A client
// without a line is refused with Kafka's codes for a while, because it would retry a closed connection without a word.
func (c *Conn) authenticate() access.Principal {
	if c.userRefusal != nil {
		return access.Principal{}
	}
	if !c.server.Tokens.AreRequired() {
		return access.Principal{Role: access.Admin}
	}
	if id := c.identity.Load(); id != nil {
		if principal, ok := c.server.Tokens.Lookup(id.proof); ok {
			c.unauthenticatedSince.Store(0)
			return principal
		}
	}
	c.unauthenticatedSince.CompareAndSwap(0, int64(c.server.Now()))
	return access.Principal{}
}

// Reauthenticate is called wherever the client can have delayed its request: after reading from it, and after waiting
// for events.
func (c *Call) Reauthenticate() { c.Principal = c.conn.authenticate() }

func (c *Conn) hasExpired() bool {
	id := c.identity.Load()
	return id != nil && id.proof.HasExpired()
}

// dismiss closes the connection between two requests, so that no outcome is unknown. A client that drags its request
// out is disconnected after SignInTimeout.
func (c *Conn) dismiss(why meters.Reason) {
	if c.dismissedSince.CompareAndSwap(0, int64(c.server.Now())) {
		c.server.Meters.Refused(why, zap.String("remote", c.remote), zap.String("user", c.user()))
		c.retire()
	}
}

// user returns the name in the client's line of the token file, or its host if it hasn't signed in.
func (c *Conn) user() string {
	if id := c.identity.Load(); id != nil {
		return id.name
	}
	return c.host()
}

func (c *Conn) host() string {
	host, _, _ := net.SplitHostPort(c.remote)
	return host
}

// NoteRevoked lets the sweep close the connections of revoked tokens, even if they send nothing.
func (s *Server) NoteRevoked() {
	isValid := map[access.Proof]bool{}
	for _, c := range s.OpenConns() {
		id := c.identity.Load()
		if id == nil {
			continue
		}
		if _, isKnown := isValid[id.proof]; !isKnown {
			_, isValid[id.proof] = s.Tokens.Lookup(id.proof)
		}
		if !isValid[id.proof] {
			c.unauthenticatedSince.CompareAndSwap(0, int64(s.Now()))
		}
	}
}

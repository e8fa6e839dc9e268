package wire

import (
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/localuser"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
)

const plainMechanism = "PLAIN"

// session is what a connection knows about its client. It changes only in requests that run alone, so it needs no lock.
type session struct {
	// token is empty until the client has signed in.
	token string
	// expectsBareToken means that the next message is SASL's own, without a header, as it is after version 0 of the handshake.
	expectsBareToken bool
	// localUser has opened the connection, and userRefusal says why that user isn't served. Both are set before the first
	// request, and only if the server checks users.
	localUser   localuser.User
	userRefusal error
}

// checkLocalUser treats another user of the machine like a client without a valid token.
func (c *Conn) checkLocalUser() {
	if !c.server.ChecksUsers {
		return
	}
	c.localUser, c.userRefusal = localuser.Check(c.socket.LocalAddr(), c.socket.RemoteAddr())
	if c.userRefusal != nil {
		c.setToNow(&c.unauthenticatedSince)
	}
}

// authenticate checks the token again for each request, so that revoking it takes effect on open connections. A client
// without a valid token is refused with Kafka's codes for a while, because it would retry a closed connection without a word.
func (c *Conn) authenticate() access.Principal {
	if c.userRefusal != nil {
		return access.Principal{}
	}
	if c.server.Tokens == nil {
		return access.Principal{Role: access.Admin}
	}
	if c.token != "" {
		if principal, ok := c.server.Tokens.Authenticate(c.token); ok {
			c.unauthenticatedSince.Store(0)
			return principal
		}
	}
	c.unauthenticatedSince.CompareAndSwap(0, int64(c.server.Now()))
	return access.Principal{}
}

// Reauthenticate is called wherever the client can have delayed its request: after reading from it, and after waiting for events.
func (c *Call) Reauthenticate() { c.Principal = c.conn.authenticate() }

// SASLHandshake serves versions 0 and 1.
//
// Kafka lists its mechanisms, and agrees on the one that the client names (KIP-43). After version 0, SASL's own messages follow
// without Kafka's headers. After version 1 they come in SASLAuthenticate.
//
// We offer only PLAIN.
func SASLHandshake(c *Call, r *kmsg.SASLHandshakeRequest, out *kmsg.SASLHandshakeResponse) {
	out.SupportedMechanisms = []string{plainMechanism}
	if r.Mechanism != plainMechanism {
		out.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		return
	}
	c.conn.expectsBareToken = r.Version == 0
}

// SASLAuthenticate serves versions 0 to 2 (KIP-152).
//
// Kafka checks the credentials, and closes the connection after a failure. It can give the session a lifetime (KIP-368).
//
// Here the password is a token, and the user name is ignored. A session has no lifetime, because each request checks the token again.
func SASLAuthenticate(c *Call, r *kmsg.SASLAuthenticateRequest, out *kmsg.SASLAuthenticateResponse) {
	if !c.conn.signIn(r.SASLAuthBytes) {
		out.ErrorCode = kerr.SaslAuthenticationFailed.Code
		out.ErrorMessage = new(`the password is no valid token: "rivven-node access create" makes one`)
		if err := c.conn.userRefusal; err != nil {
			out.ErrorMessage = new(err.Error())
		}
		c.conn.retire() // one guess for each connection
	}
}

func (c *Conn) readBareToken(f *Frame) error {
	c.expectsBareToken = false
	if f.Left > MaxUnauthenticatedBytes {
		return Violate(meters.TooLarge, "the message of SASL has %d bytes, want at most %d", f.Left, MaxUnauthenticatedBytes)
	}
	message := f.Bytes(f.Left)
	if f.Err != nil {
		return f.Err
	}
	if !c.signIn(message) {
		c.retire() // this version has no answer for that
		return nil
	}
	return c.write(make([]byte, 4))
}

// signIn takes the message of SASL PLAIN (RFC 4616): an identity, a user name and a password, with zeros between them.
// The token names its principal, so only the password counts. Without tokens any password will do.
func (c *Conn) signIn(message []byte) bool {
	if c.userRefusal != nil {
		c.server.Meters.Refused(meters.NotSignedIn, zap.String("remote", c.remote), zap.Error(c.userRefusal))
		return false
	}
	if c.server.Tokens == nil {
		return true
	}
	c.token = ""
	if parts := strings.SplitN(string(message), "\x00", 3); len(parts) == 3 && len(message) <= MaxUnauthenticatedBytes {
		c.token = strings.Clone(parts[2])
	}
	if principal := c.authenticate(); principal.Role != "" {
		c.identity.Store(&identity{principal.Name, c.token})
		return true
	}
	c.token = ""
	c.server.Meters.Refused(meters.NotSignedIn, zap.String("remote", c.remote))
	c.server.Audit.WriteRefusal(c.auditRecord(access.Principal{}, kmsg.SASLAuthenticate.Name(), kerr.SaslAuthenticationFailed.Code))
	return false
}

// identity is who has signed in on a connection, for the goroutines that don't serve it.
type identity struct{ name, token string }

// user returns the name of the client's token, or its host if it has none.
func (c *Conn) user() string {
	if id := c.identity.Load(); id != nil {
		return id.name
	}
	host, _, _ := net.SplitHostPort(c.remote)
	return host
}

// NoteRevoked lets the sweep close the connections of revoked tokens, even if they send nothing.
func (s *Server) NoteRevoked() {
	isValid := map[string]bool{}
	for _, c := range s.OpenConns() {
		id := c.identity.Load()
		if id == nil {
			continue
		}
		if _, isKnown := isValid[id.token]; !isKnown {
			_, isValid[id.token] = s.Tokens.Authenticate(id.token)
		}
		if !isValid[id.token] {
			c.unauthenticatedSince.CompareAndSwap(0, int64(s.Now()))
		}
	}
}

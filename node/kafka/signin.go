package kafka

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/access"
)

func init() {
	on(0, 1, (*call).saslHandshake) // librdkafka offers SASL only if version 0 is listed
	on(0, 2, (*call).saslAuthenticate)
}

const plainMechanism = "PLAIN"

// session is what a connection knows about its client. It changes only in requests that run alone, so it needs no lock.
type session struct {
	// token is empty until the client has signed in.
	token string
	// expectsBareToken means that the next message is SASL's own, without a header, as it is after version 0 of the handshake.
	expectsBareToken bool
}

// authenticate checks the token again for each request, so that revoking it takes effect on open connections. A client
// without a valid token is refused with Kafka's codes for a while, because it would retry a closed connection without a word.
func (c *conn) authenticate() access.Principal {
	if c.server.Tokens == nil {
		return access.Principal{Role: access.Admin}
	}
	if c.token != "" {
		if principal, ok := c.server.Tokens.Authenticate(c.token); ok {
			c.strangerSince.Store(0)
			return principal
		}
	}
	c.strangerSince.CompareAndSwap(0, int64(c.server.now()))
	return access.Principal{}
}

// reauthenticate is called wherever the client can have delayed its request: after reading from it, and after waiting for events.
func (c *call) reauthenticate() { c.principal = c.conn.authenticate() }

func (c *call) saslHandshake(r *kmsg.SASLHandshakeRequest, out *kmsg.SASLHandshakeResponse) {
	out.SupportedMechanisms = []string{plainMechanism}
	if r.Mechanism != plainMechanism {
		out.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		return
	}
	c.conn.expectsBareToken = r.Version == 0
}

func (c *call) saslAuthenticate(r *kmsg.SASLAuthenticateRequest, out *kmsg.SASLAuthenticateResponse) {
	if !c.conn.signIn(r.SASLAuthBytes) {
		out.ErrorCode = kerr.SaslAuthenticationFailed.Code
		out.ErrorMessage = new(`the password is no valid token: "rivven-node access create" makes one`)
		c.conn.retire() // one guess for each connection
	}
}

func (c *conn) readBareToken(f *frame) error {
	c.expectsBareToken = false
	if f.left > maxStrangerBytes {
		return violate(tooLarge, "the message of SASL has %d bytes, want at most %d", f.left, maxStrangerBytes)
	}
	message := f.bytes(f.left)
	if f.err != nil {
		return f.err
	}
	if !c.signIn(message) {
		c.retire() // this version has no answer for that
		return nil
	}
	return c.write(make([]byte, 4))
}

// signIn takes the message of SASL PLAIN (RFC 4616): an identity, a user name and a password, with zeros between them.
// The token names its principal, so only the password counts. Without tokens any password will do.
func (c *conn) signIn(message []byte) bool {
	if c.server.Tokens == nil {
		return true
	}
	c.token = ""
	if parts := strings.SplitN(string(message), "\x00", 3); len(parts) == 3 && len(message) <= maxStrangerBytes {
		c.token = strings.Clone(parts[2])
	}
	if principal := c.authenticate(); principal.Role != "" {
		c.identity.Store(&identity{principal.Name, c.token})
		return true
	}
	c.token = ""
	c.server.meters.refused(notSignedIn, zap.String("remote", c.remote))
	c.server.Audit.WriteRefusal(c.auditRecord(access.Principal{}, kmsg.SASLAuthenticate.Name(), kerr.SaslAuthenticationFailed.Code))
	return false
}

// mayDescribe reports whether the client may know that a topic exists, and see its partitions and settings.
func (c *call) mayDescribe(topic string) bool {
	role := c.principal.Role
	return role.MayProduce(topic) || role.MayConsume(topic) || role.MayManage(topic) || role.Allows(access.ReadOnly)
}

func (c *call) checkProduce(topic string) error {
	if !c.principal.Role.MayProduce(topic) {
		return c.forbid(kerr.TopicAuthorizationFailed, topic)
	}
	return nil
}

// checkMaySet keeps our own settings for admins, because they decide about backups and the protection from deletion.
func (c *call) checkMaySet(topic, setting string) error {
	if c.isAdmin() || !strings.HasPrefix(setting, ourPrefix) {
		return nil
	}
	err := c.forbid(kerr.TopicAuthorizationFailed, topic)
	return refuse(kerr.TopicAuthorizationFailed, "%v: only an admin changes %.60s", err, setting)
}

func (c *call) isAdmin() bool { return c.principal.Role.Allows(access.Admin) }

// forbid records that the client's role doesn't allow the request for a topic or a group, and returns the error with the given code.
func (c *call) forbid(code *kerr.Error, name string) error {
	err := refuse(code, "the role of %s doesn't allow this", c.principal.Name)
	if c.principal.Role == "" {
		err = refuse(code, "the client has no valid token: use SASL PLAIN, with a token as the password")
	}
	c.meters.refused(forbidden, zap.String("remote", c.conn.remote), zap.String("principal", c.principal.Name), zap.String("request", routes[c.key].name), zap.Error(err))
	c.Audit.WriteRefusal(c.conn.auditRecord(c.principal, c.auditPath(name), code.Code))
	return err
}

// audit records a change to a topic or a group, with the code that the client gets. detail may be empty.
func (c *call) audit(name string, code int16, detail string) {
	record := c.conn.auditRecord(c.principal, c.auditPath(name), code)
	record.Detail = detail
	c.Audit.Write(record)
}

func (c *call) auditPath(name string) string {
	return fmt.Sprintf("%s/%.*s", routes[c.key].name, maxNameBytes, name)
}

func (c *conn) auditRecord(who access.Principal, path string, code int16) access.Record {
	record := access.Record{Time: time.Now(), Remote: c.remote, Method: "KAFKA", Path: path, Result: "ok"}
	if c.server.Tokens != nil {
		record.Principal, record.Role = who.Name, who.Role
	}
	if code != 0 {
		record.Result = strings.ToLower(kerr.TypedErrorForCode(code).Message)
	}
	return record
}

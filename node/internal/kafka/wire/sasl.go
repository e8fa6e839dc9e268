package wire

import (
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
)

const plainMechanism, bearerMechanism = "PLAIN", "OAUTHBEARER"

// invalidToken is the challenge with which OAUTHBEARER refuses a token (RFC 7628, section 3.2.2).
const invalidToken = `{"status":"invalid_token"}`

var (
	errNotBearer = errors.New(`the message of OAUTHBEARER has no "auth=Bearer"`)
	errOtherName = errors.New("a connection can't authenticate again under another name")
)

// sasl is the state of a connection's exchange.
type sasl struct {
	// usesBearer is what the last handshake has agreed on. Otherwise the mechanism is PLAIN.
	usesBearer bool
	// expectsBareToken means that the next message is SASL's own, without a header, as after version 0 of the
	// handshake.
	expectsBareToken bool
	// signedInAs is the name with which SASL has succeeded on this connection, or "".
	signedInAs string
	// refusal ends the exchange whatever the client sends next, so each connection has one guess.
	refusal error
}

// SASLHandshake serves versions 0 and 1.
//
// Kafka lists its mechanisms, and agrees on the one that the client names (KIP-43). After version 0, SASL's own
// messages follow without Kafka's headers. After version 1 they come in SASLAuthenticate.
//
// We offer PLAIN and OAUTHBEARER (KIP-255).
func SASLHandshake(c *Call, r *kmsg.SASLHandshakeRequest, out *kmsg.SASLHandshakeResponse) {
	out.SupportedMechanisms = []string{plainMechanism, bearerMechanism}
	if !slices.Contains(out.SupportedMechanisms, r.Mechanism) {
		out.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		return
	}
	c.conn.usesBearer = r.Mechanism == bearerMechanism
	c.conn.expectsBareToken = r.Version == 0
}

// SASLAuthenticate serves versions 0 to 2 (KIP-152).
//
// Kafka checks the credentials, and closes the connection after a failure. It answers a bad bearer token with a
// challenge, and fails when the client has confirmed that. A session ends with its bearer token, unless the client
// repeats the exchange for the same principal before (KIP-368).
//
// We do the same, and end a session with an issuer's token after an hour at the latest. A password is a token of the
// token file, and the names of users are ignored.
func SASLAuthenticate(c *Call, r *kmsg.SASLAuthenticateRequest, out *kmsg.SASLAuthenticateResponse) {
	challenge, err := c.conn.exchange(r.SASLAuthBytes)
	out.SASLAuthBytes = challenge
	if err != nil {
		out.ErrorCode = kerr.SaslAuthenticationFailed.Code
		out.ErrorMessage = new(err.Error())
		c.conn.retire()
	} else if id := c.conn.identity.Load(); id != nil && !id.proof.Expires.IsZero() {
		out.SessionLifetimeMillis = max(time.Until(id.proof.Expires).Milliseconds(), 1) // 0 would mean for ever
	}
}

func (c *Conn) readBareToken(f *Frame) error {
	if f.Left > MaxSignInBytes {
		return Violate(meters.TooLarge, "the message of SASL has %d bytes, want at most %d", f.Left, MaxSignInBytes)
	}
	message := f.Bytes(f.Left)
	if f.Err != nil {
		return f.Err
	}
	challenge, err := c.exchange(message)
	c.expectsBareToken = challenge != nil
	if err != nil {
		c.retire()
		return nil //nolint:nilerr // this version has no answer for a refusal, which is logged already
	}
	return c.write(append(binary.BigEndian.AppendUint32(nil, uint32(len(challenge))), challenge...))
}

// exchange takes one message of the client. It returns neither a challenge nor an error if the client has signed in.
// Without tokens any message will do.
func (c *Conn) exchange(message []byte) (challenge []byte, _ error) {
	switch {
	case c.userRefusal != nil && c.server.LocalSecrets.Accept(c.secretIn(string(message))):
		c.userRefusal = nil
		c.unauthenticatedSince.Store(0)
		c.belongTo(c.host())
		return nil, nil
	case c.userRefusal != nil:
		c.server.Meters.Refused(meters.NotSignedIn, zap.String("remote", c.remote), zap.Error(c.userRefusal))
		return nil, c.userRefusal
	case c.needsNoCredential:
		return nil, nil
	case c.refusal != nil:
		return nil, c.refusal
	}
	proof, err := c.proofIn(string(message))
	principal, hasLine := c.server.Tokens.Lookup(proof)
	switch {
	case err != nil:
	case !hasLine:
		err = access.ErrUnknownToken
	case c.signedInAs != "" && c.signedInAs != principal.Name:
		err = errOtherName
	default:
		c.signedInAs = principal.Name
		c.signInAs(principal, proof)
		return nil, nil
	}
	c.refusal = err
	c.identity.Store(nil)
	c.unauthenticatedSince.CompareAndSwap(0, int64(c.server.Now()))
	c.noteRefusedSignIn(proof, err, kmsg.SASLAuthenticate.Name(), "sasl_authentication_failed")
	if c.usesBearer && !errors.Is(err, errNotBearer) && !errors.Is(err, errOtherName) {
		return []byte(invalidToken), nil
	}
	return nil, err
}

func (c *Conn) proofIn(message string) (access.Proof, error) {
	if c.usesBearer {
		token, ok := bearerTokenIn(message)
		if !ok {
			return access.Proof{}, errNotBearer
		}
		return c.server.Tokens.Bearer(c.ctx, token)
	}
	password := c.secretIn(message)
	if password == "" {
		return access.Proof{}, access.ErrUnknownToken
	}
	return access.Secret(password), nil
}

// secretIn returns the password or the bearer token, or "".
func (c *Conn) secretIn(message string) string {
	if c.usesBearer {
		token, _ := bearerTokenIn(message)
		return token
	}
	// PLAIN has an identity, a user name and a password, with zeros between them (RFC 4616).
	if parts := strings.SplitN(message, "\x00", 3); len(parts) == 3 {
		return parts[2]
	}
	return ""
}

// bearerTokenIn takes a message such as "n,,^Aauth=Bearer TOKEN^A^A", where ^A is the byte 1 (RFC 7628, section 3.1).
// It ignores the identity in the header, and the extensions (KIP-342).
func bearerTokenIn(message string) (token string, ok bool) {
	_, pairs, _ := strings.Cut(message, "\x01")
	for pair := range strings.SplitSeq(pairs, "\x01") {
		if value, isAuth := strings.CutPrefix(pair, "auth="); isAuth {
			scheme, token, _ := strings.Cut(value, " ")
			return strings.TrimSpace(token), strings.EqualFold(scheme, "bearer")
		}
	}
	return "", false
}

func isSASL(key int16) bool {
	return key == kmsg.SASLHandshake.Int16() || key == kmsg.SASLAuthenticate.Int16()
}

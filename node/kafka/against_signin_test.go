//go:build long

package kafka_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/signintest"
)

// signInProperties give Kafka a listener for certificates, one for SASL over TLS, and its own check of JWTs. Nobody has
// an ACL, so only the super users may do anything.
const signInProperties = `
listeners=SASL_PLAINTEXT://%[1]s,CONTROLLER://%[2]s,SSL://$certificates,SASL_SSL://$sasl
listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL
ssl.keystore.type=PEM
ssl.keystore.location=$key
ssl.truststore.type=PEM
ssl.truststore.location=$ca
listener.name.ssl.ssl.client.auth=requested
listener.name.sasl_ssl.sasl.enabled.mechanisms=PLAIN,OAUTHBEARER
listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required;
listener.name.sasl_ssl.oauthbearer.sasl.jaas.config=\
  org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;
listener.name.sasl_ssl.oauthbearer.sasl.server.callback.handler.class=\
  org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler
sasl.oauthbearer.jwks.endpoint.url=$issuer/keys
sasl.oauthbearer.expected.issuer=$issuer
sasl.oauthbearer.expected.audience=rivven
connections.max.reauth.ms=3600000
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:any;User:ANONYMOUS;User:shop;User:billing;User:CN=shop,O=Acme\\, Inc.
`

// signInSide is one server, which says what happens on a connection as a line of text.
type signInSide struct {
	t                  *testing.T
	sasl, certificates string // addresses
	trust              *tls.Config
}

// talk sends requests on a new connection. A nil request waits for four seconds.
func (s signInSide) talk(address string, secure *tls.Config, requests ...kmsg.Request) string {
	socket, err := tls.Dial("tcp", address, secure)
	must(s.t, err)
	defer socket.Close()
	must(s.t, socket.SetDeadline(time.Now().Add(time.Minute)))
	var outcomes []string
	for _, request := range requests {
		if request == nil {
			<-time.After(4 * time.Second) // only the real clock ends a token on Kafka
			continue
		}
		answer, err := exchange(socket, "test", request)
		if err != nil {
			return strings.Join(append(outcomes, endOf(socket, err)), ", ")
		}
		outcomes = append(outcomes, outcomeOf(answer))
	}
	return strings.Join(outcomes, ", ")
}

// endOf tells a failed handshake from a closed connection. TLS 1.3 reports the former only after the client's part.
func endOf(socket net.Conn, err error) string {
	_, readErr := socket.Read(make([]byte, 1))
	if isAlert(err) || isAlert(readErr) {
		return "alert"
	}
	return "closed"
}

func outcomeOf(answer kmsg.Response) string {
	nameOf := func(code int16) string {
		if code == 0 {
			return "ok"
		}
		return kerr.TypedErrorForCode(code).Message
	}
	switch a := answer.(type) {
	case *kmsg.SASLHandshakeResponse:
		return nameOf(a.ErrorCode)
	case *kmsg.SASLAuthenticateResponse:
		if a.ErrorCode == 0 && len(a.SASLAuthBytes) == 0 {
			return fmt.Sprint("for ", (time.Duration(a.SessionLifetimeMillis) * time.Millisecond).Round(10*time.Minute))
		}
		return strings.TrimSpace(nameOf(a.ErrorCode) + " " + string(a.SASLAuthBytes))
	case *kmsg.CreateTopicsResponse:
		return nameOf(a.Topics[0].ErrorCode)
	case *kmsg.MetadataResponse:
		return nameOf(a.Topics[0].ErrorCode)
	}
	return fmt.Sprintf("%T", answer)
}

func TestAgainstKafkaSigningIn(t *testing.T) {
	await.Long(t)
	libs := kafkaLibs(t)
	c := startCompany(t, 1, signintest.StartPlainIssuer(t), nil)
	ours := signInSide{t, c.address(0), c.address(0), c.trust}
	theirs := signInSide{t, freeport.Address(t), freeport.Address(t), &tls.Config{RootCAs: c.clientCA.Pool()}}
	t.Setenv("JAVA_TOOL_OPTIONS", "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls="+c.issuer.URL+"/keys")
	properties := strings.NewReplacer(
		"$certificates", theirs.certificates,
		"$sasl", theirs.sasl,
		"$key", filepath.ToSlash(c.clientCA.Issue("broker", time.Hour).KeyFile),
		"$ca", filepath.ToSlash(c.clientCA.File),
		"$issuer", c.issuer.URL,
	).Replace(signInProperties)
	if !launchKafka(t, libs, freeport.Address(t), properties).isRunning() {
		t.Fatal("Kafka doesn't start")
	}

	bearer := &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "OAUTHBEARER"}
	plain := &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"}
	ask := &kmsg.MetadataRequest{Version: 4, Topics: []kmsg.MetadataRequestTopic{{Topic: new("shop-missing")}}}
	lasting := func(subject string, lifetime time.Duration) kmsg.Request {
		c.issuer.SetLifetime(lifetime)
		return bearerMessage(c.issuer.Token(subject))
	}
	withSASL := func(requests func() []kmsg.Request) func(signInSide) string {
		return func(s signInSide) string { return s.talk(s.sasl, s.trust, requests()...) }
	}
	withCertificate := func(client *signintest.Certificate) func(signInSide) string {
		return func(s signInSide) string { return s.talk(s.certificates, client.Present(s.trust), ask) }
	}
	stories := map[string]func(signInSide) string{
		"a token": withSASL(func() []kmsg.Request {
			return []kmsg.Request{bearer, lasting("shop", 20*time.Minute), ask}
		}),
		"a token for a day": withSASL(func() []kmsg.Request {
			return []kmsg.Request{bearer, lasting("shop", 24*time.Hour), ask}
		}),
		"an expiry": withSASL(func() []kmsg.Request {
			return []kmsg.Request{bearer, lasting("shop", 4*time.Second), ask, nil, ask}
		}),
		"signing in again": withSASL(func() []kmsg.Request {
			return []kmsg.Request{bearer, lasting("shop", 4*time.Second), bearer, lasting("shop", time.Hour), nil, ask}
		}),
		"signing in again as another": withSASL(func() []kmsg.Request {
			return []kmsg.Request{bearer, lasting("shop", time.Hour), bearer, lasting("billing", time.Hour), ask}
		}),
		"no bearer": withSASL(func() []kmsg.Request { return []kmsg.Request{bearer, saslMessage("shop"), ask} }),
		"a subject as the password": withSASL(func() []kmsg.Request {
			return []kmsg.Request{plain, saslMessage("\x00shop\x00" + signintest.SubjectOf("shop")), ask}
		}),
		"a token as the password": withSASL(func() []kmsg.Request {
			return []kmsg.Request{plain, saslMessage("\x00shop\x00" + c.issuer.Token("shop")), ask}
		}),
		"a certificate":                withCertificate(c.clientCA.Issue("shop", time.Hour)),
		"a certificate without rights": withCertificate(c.clientCA.Issue("stranger", time.Hour)),
		"an expired certificate":       withCertificate(c.clientCA.Issue("shop", -time.Hour)),
		"a forged certificate":         withCertificate(signintest.NewCA(t, "company").Issue("shop", time.Hour)),
	}
	stories["100,000 partitions"] = withSASL(func() []kmsg.Request {
		return []kmsg.Request{bearer, lasting("shop", time.Hour), creationRequest("shop-huge", 100_000, 1)}
	})
	stories["a certificate that expires"] = func(s signInSide) string {
		return s.talk(s.certificates, c.clientCA.Issue("shop", 4*time.Second).Present(s.trust), ask, nil, ask)
	}
	for what, token := range map[string]func() kmsg.Request{
		"a token that has just expired": func() kmsg.Request { return lasting("shop", -time.Second) },
		"a token without rights":        func() kmsg.Request { return lasting("stranger", time.Hour) },
	} {
		stories[what] = withSASL(func() []kmsg.Request { return []kmsg.Request{bearer, token()} })
	}
	// The reference lists these differences.
	intended := map[string]string{
		"a certificate that expires": "UNKNOWN_TOPIC_OR_PARTITION, closed",
		"a token without rights":     `ok, ok {"status":"invalid_token"}`,
	}
	bad := c.issuer.BadTokens("shop")
	bad["a subject as the token"] = "shop"
	for what, token := range bad {
		stories[what] = withSASL(func() []kmsg.Request {
			return []kmsg.Request{bearer, bearerMessage(token), saslMessage("\x01"), ask}
		})
	}
	c.until("Kafka serves TLS", func() bool { // its first handshakes are slow, too
		socket, err := tls.Dial("tcp", theirs.sasl, theirs.trust)
		return err == nil && socket.Close() == nil && stories["a token"](theirs) != ""
	})
	for what, story := range stories {
		want, got := story(theirs), story(ours)
		t.Logf("%s: %s", what, want)
		if own, differs := intended[what]; differs != (got != want) || differs && got != own {
			t.Errorf("%s: we answer %s, and Kafka %s", what, got, want)
		}
	}
}

//go:build long

package kafka_test

import (
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/oauth"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/signintest"
	"github.com/hupe1980/rivven-cluster/node/kafka"
)

func isAlert(err error) bool { return strings.Contains(fmt.Sprint(err), "remote error: tls") }

func caPEM(ca *signintest.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.TLS.Leaf.Raw})
}

func (c *company) dialWith(certificate *signintest.Certificate) wire {
	return wire{c.t, tls.Client(c.dial(0), certificate.Present(c.trust))}
}

func (w wire) awaitEnd() {
	w.t.Helper()
	if _, err := w.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		w.t.Errorf("the connection ends with %v", err)
	}
}

func TestRefusedProofsAreLoggedWithoutTheirText(t *testing.T) {
	t.Parallel()
	c := startCompany(t, 1, signintest.StartIssuer(t), nil)
	tokens := c.issuer.BadTokens("shop")
	tokens["no line"] = c.issuer.Token("intern")
	reasons := map[string]error{
		"forged":           oauth.ErrSignature,
		"foreign issuer":   access.ErrForeignIssuer,
		"foreign audience": oauth.ErrAudience,
		"expired":          oauth.ErrExpired,
		"no line":          access.ErrNoLine,
	}
	var texts []string
	for what, token := range tokens {
		texts = append(texts, strings.Split(token, ".")...)
		w, _ := c.signIn(0, token)
		// A second guess fails too, although it is right.
		answer := w.ask(bearerMessage(c.issuer.Token("shop"))).(*kmsg.SASLAuthenticateResponse)
		if answer.ErrorCode != kerr.SaslAuthenticationFailed.Code || *answer.ErrorMessage != reasons[what].Error() {
			t.Fatalf("%s: got %+v", what, answer)
		}
		w.awaitEnd()
		_, err := c.adminAs(func() string { return token }).Topics(c.ctx, client.ListOptions{})
		if !errors.Is(err, client.CodeUnauthorized) || !strings.Contains(err.Error(), reasons[what].Error()) {
			t.Errorf("%s: the admin API answers %v", what, err)
		}
	}

	password := signintest.SubjectOf("billing")
	texts = append(texts, "CN=billing", "CN=mallory", "mallory's CA", "/other")
	w := wire{t, tls.Client(c.dial(0), c.trust)}
	w.expect("a subject as the password", saslMessage("\x00billing\x00"+password), kerr.SaslAuthenticationFailed)
	reasons["password"] = access.ErrUnknownToken
	for reason, certificate := range map[error]*signintest.Certificate{
		access.ErrForeignCertificate: signintest.NewCA(t, "mallory's CA").Issue("mallory", time.Hour),
		access.ErrCertificateExpired: c.clientCA.Issue("billing", -time.Second),
	} {
		reasons[reason.Error()] = reason
		if _, err := c.dialWith(certificate).Read(make([]byte, 1)); !isAlert(err) {
			t.Errorf("want an alert because %v, got %v", reason, err)
		}
	}

	for _, reason := range reasons {
		words, _, _ := strings.Cut(reason.Error(), `"`)
		c.until("the log and the audit say that "+words, func() bool {
			log, audit := c.written()
			return strings.Contains(log, words) && strings.Contains(audit, words)
		})
	}
	log, audit := c.written()
	for _, text := range texts {
		if strings.Contains(log+audit, text) {
			t.Errorf("the log or the audit contains %q", text)
		}
	}
	if !strings.Contains(log, "subject:intern") {
		t.Errorf("the log doesn't name the subject that lacks a line:\n%s", log)
	}
}

func TestSubjectsHaveRolesLikeSecrets(t *testing.T) {
	t.Parallel()
	c := startCompany(t, 1, signintest.StartIssuer(t), nil)
	groups := map[string]any{"groups": strings.Repeat("team,", 4000)}
	large := signintest.Sign(t, c.issuer.Key(), c.issuer.Claims("shop"), groups)
	byToken, _ := c.signIn(0, large)
	// SASL counts if a client has a certificate too.
	byBoth := c.dialWith(c.clientCA.Issue("operator", time.Hour))
	byBoth.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "OAUTHBEARER"})
	byBoth.ask(bearerMessage(c.issuer.Token("shop")))
	wires := []wire{byToken, byBoth, c.dialWith(c.clientCA.Issue("shop", time.Hour))}
	for i, w := range wires {
		wantCode(t, "its own topic", w.createTopic(fmt.Sprint("shop-", i), 1), nil)
		wantCode(t, "another team's", w.createTopic("billing-1", 1), kerr.TopicAuthorizationFailed)
	}
	admin := c.adminAs(func() string { return large })
	if page, err := admin.Topics(c.ctx, client.ListOptions{}); err != nil || len(page.Topics) != len(wires) {
		t.Errorf("the admin API shows the team %+v: %v", page, err)
	}
	c.until("the audit names the team", func() bool {
		_, audit := c.written()
		return strings.Count(audit, `"principal":"shop"`) >= 2*len(wires)
	})

	c.revoke("shop")
	for _, w := range wires {
		wantCode(t, "after the revocation", w.metadata("shop-0", false).ErrorCode, kerr.TopicAuthorizationFailed)
	}
	if _, err := admin.Topics(c.ctx, client.ListOptions{}); !errors.Is(err, client.CodeUnauthorized) {
		t.Errorf("after the revocation the admin API answers %v", err)
	}
}

func TestAnExpiryEndsSilentAndWaitingClients(t *testing.T) {
	t.Parallel()
	c := startCompany(t, 1, signintest.StartIssuer(t), nil)
	shop := c.dialAs(0, "shop")
	wantCode(t, "create", shop.createTopic("shop-orders", 1), nil)
	wantCode(t, "produce", shop.produce("shop-orders", 0, kafka.Batch(nil, "a")).ErrorCode, nil)

	c.issuer.SetLifetime(5 * time.Second)
	silent, waiting := c.dialAs(0, "shop"), c.dialAs(0, "shop")
	certified := c.dialWith(c.clientCA.Issue("shop", 5*time.Second))
	wantCode(t, "a certificate", certified.metadata("shop-orders", false).ErrorCode, nil)
	fetch := fetchRequest("shop-orders", 1)
	fetch.MaxWaitMillis = 30_000
	waiting.send(fetch)

	token := c.issuer.Token("operator")
	var ended error
	for _, ended = range c.adminAs(func() string { return token }).Events(c.ctx, client.EventOptions{}) {
		if ended != nil {
			break
		}
	}
	if !strings.Contains(fmt.Sprint(ended), oauth.ErrExpired.Error()) {
		t.Errorf("a stream of the admin API ends with %v", ended)
	}
	// A code for a lack of rights would stop a consumer that only has to fetch its next token.
	wantCode(t, "a waiting fetch", waiting.receive(fetch).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode, nil)
	for _, w := range []wire{silent, waiting, certified} {
		w.awaitEnd()
	}
}

func TestANodeStartsWhileItsIssuerIsDown(t *testing.T) {
	t.Parallel()
	c := startCompany(t, 1, signintest.StartIssuer(t), nil)
	c.dialAs(0, "shop")
	c.issuer.SetDown(true)
	must(t, c.nodes[0].Shutdown(c.ctx))
	c.start(0)
	must(t, c.nodes[0].WaitReady(c.ctx))
	c.awaitFinding(client.CauseIssuerUnreachable, c.issuer.URL)
	c.dialAs(0, "shop")

	c.issuer.Rotate()
	_, err := c.adminAs(func() string { return c.issuer.Token("shop") }).Topics(c.ctx, client.ListOptions{})
	if !errors.Is(err, client.CodeUnavailable) {
		t.Errorf("a token with a key that the node can't get is answered with %v", err)
	}
	c.issuer.SetDown(false)
	c.dialAs(0, "shop")
}

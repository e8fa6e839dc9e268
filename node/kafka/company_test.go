//go:build long

package kafka_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/signintest"
)

// company is a cluster with TLS and without secrets. Each of its teams owns the names that begin with the team's and a
// dash, and signs in with a certificate or a token for that name. The subject "operator" is an admin.
type company struct {
	*cluster
	issuer               *signintest.Issuer
	clientCA             *signintest.Certificate
	trust                *tls.Config
	tokenFile, auditFile string
	teams                []string
	logs                 *observer.ObservedLogs
}

// startCompany has the teams shop and billing. configure may be nil.
func startCompany(t *testing.T, nodes int, issuer *signintest.Issuer, configure func(*node.Config)) *company {
	c := newCompany(t, nodes, issuer, configure)
	c.startAll()
	return c
}

func newCompany(t *testing.T, nodes int, issuer *signintest.Issuer, configure func(*node.Config)) *company {
	dir := t.TempDir()
	core, logs := observer.New(zap.InfoLevel)
	c := &company{
		issuer:    issuer,
		clientCA:  signintest.NewCA(t, "company"),
		tokenFile: filepath.Join(dir, "tokens"),
		auditFile: filepath.Join(dir, "audit"),
		logs:      logs,
	}
	c.cluster = newCluster(t, nodes, func(cfg *node.Config) {
		cfg.Kafka.Bind = "0.0.0.0:0"
		cfg.Admin.TokenFile = c.tokenFile
		cfg.Admin.AuditFile = c.auditFile
		cfg.Admin.OAuthCA = issuer.CAFile
		cfg.Partitioning.ReplicationFactor = nodes
		if configure != nil {
			configure(cfg)
		}
	}, node.WithLogger(zap.New(core)))
	c.trust = &tls.Config{RootCAs: c.ca.Pool(), ServerName: "127.0.0.1"}
	c.addTeams("shop", "billing")
	return c
}

func (c *company) addTeams(names ...string) {
	c.teams = append(c.teams, names...)
	text := fmt.Sprintf("admin operator oauth %s operator\n", c.issuer.URL)
	text += fmt.Sprintf("admin operator cert \"%s\" \"%s\"\n", c.clientCA.File, signintest.SubjectOf("operator"))
	for _, name := range c.teams {
		role := fmt.Sprintf("kafka:produce=%[1]s-;consume=%[1]s-;groups=%[1]s-;manage=%[1]s- %[1]s", name)
		text += fmt.Sprintf("%s oauth %s %s\n", role, c.issuer.URL, name)
		text += fmt.Sprintf("%s cert \"%s\" \"%s\"\n", role, c.clientCA.File, signintest.SubjectOf(name))
	}
	must(c.t, os.WriteFile(c.tokenFile, []byte(text), 0o600))
}

func (c *company) revoke(names ...string) {
	c.teams = slices.DeleteFunc(c.teams, func(name string) bool { return slices.Contains(names, name) })
	c.addTeams()
}

func saslMessage(text string) *kmsg.SASLAuthenticateRequest {
	return &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(text)}
}

func bearerMessage(token string) *kmsg.SASLAuthenticateRequest {
	return saslMessage("n,,\x01auth=Bearer " + token + "\x01\x01")
}

// signIn returns a connection to a node, and the answer to a bearer token.
func (c *company) signIn(node int, token string) (wire, *kmsg.SASLAuthenticateResponse) {
	w := wire{c.t, tls.Client(c.dial(node), c.trust)}
	w.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "OAUTHBEARER"})
	return w, w.ask(bearerMessage(token)).(*kmsg.SASLAuthenticateResponse)
}

func (c *company) dialAs(node int, team string) wire {
	c.t.Helper()
	w, answer := c.signIn(node, c.issuer.Token(team))
	if answer.SessionLifetimeMillis == 0 {
		c.t.Fatalf("%s can't sign in: %+v", team, answer)
	}
	return w
}

// clientAs gets a new token whenever it signs in.
func (c *company) clientAs(team string, opts ...kgo.Opt) *kgo.Client {
	mechanism := oauth.Oauth(func(context.Context) (oauth.Auth, error) {
		return oauth.Auth{Token: c.issuer.Token(team)}, nil
	})
	own := []kgo.Opt{kgo.SeedBrokers(c.address(0)), kgo.DialTLSConfig(c.trust), kgo.SASL(mechanism)}
	franz, err := kgo.NewClient(append(own, opts...)...)
	must(c.t, err)
	c.t.Cleanup(franz.Close)
	return franz
}

func (c *company) adminAs(token func() string) *client.Client {
	admin, err := client.New(client.Config{
		Addresses:   []string{c.nodes[0].AdminAddress()},
		TokenSource: func(context.Context) (string, error) { return token(), nil },
	})
	must(c.t, err)
	c.t.Cleanup(admin.Close)
	return admin
}

func (c *company) awaitFinding(cause client.Cause, text string) {
	c.t.Helper()
	operator := c.adminAs(func() string { return c.issuer.Token("operator") })
	c.until(fmt.Sprint(cause, " says ", text), func() bool {
		status, err := operator.Status(c.ctx)
		return err == nil && slices.ContainsFunc(status.Diagnosis.Findings, func(f client.Finding) bool {
			return f.Cause == cause && strings.Contains(f.Message, text)
		})
	})
}

// written returns the logs of all nodes, and the audit.
func (c *company) written() (log, audit string) {
	var lines strings.Builder
	for _, entry := range c.logs.All() {
		fmt.Fprintln(&lines, entry.Message, entry.ContextMap())
	}
	records, _ := os.ReadFile(c.auditFile)
	return lines.String(), string(records)
}

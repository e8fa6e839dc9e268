//go:build long

package kafka_test

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/signintest"
)

// roundTrips is a client that writes to a topic and reads it in a group, until its first error. The programs in
// testdata take the topic and their settings as arguments. They print the offset of each record that they read, and
// their error.
type roundTrips struct {
	name string

	mu sync.Mutex
	// read counts the records. failure is also set if one was skipped or read twice.
	read    int
	failure string
}

func (r *roundTrips) report(line string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if line == strconv.Itoa(r.read) {
		r.read++
	} else {
		r.failure = cmp.Or(r.failure, fmt.Sprintf("after %d records: %s", r.read, line))
	}
}

func (r *roundTrips) state() (read int, failure string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.read, r.failure
}

// A starter runs one sort of client for a team. It uses OAuth if the certificate is nil.
type starter func(c *company, team, topic string, certificate *signintest.Certificate, report func(string))

func (c *cluster) runProgram(report func(string), command ...string) {
	ctx, cancel := context.WithCancel(c.ctx)
	program := exec.CommandContext(ctx, command[0], command[1:]...)
	out, err := program.StdoutPipe()
	must(c.t, err)
	must(c.t, program.Start())
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			report(lines.Text())
		}
		report(fmt.Sprint("the program has ended: ", program.Wait()))
	})
	c.t.Cleanup(func() {
		cancel()
		reading.Wait()
	})
}

func (c *company) clusterCAFile() string { return filepath.Join(c.configs[0].DataDir, "tls", "ca.pem") }

func startJava(c *company, team, topic string, certificate *signintest.Certificate, report func(string)) {
	const oauthPackage = "org.apache.kafka.common.security.oauthbearer"
	settings := []string{
		"security.protocol=SASL_SSL",
		"sasl.mechanism=OAUTHBEARER",
		"sasl.jaas.config=" + oauthPackage + ".OAuthBearerLoginModule required;",
		"sasl.login.callback.handler.class=" + oauthPackage + ".OAuthBearerLoginCallbackHandler",
		"sasl.oauthbearer.token.endpoint.url=" + c.issuer.URL + "/token",
		"sasl.oauthbearer.client.credentials.client.id=" + team,
		"sasl.oauthbearer.client.credentials.client.secret=any",
		// Real tokens last longer than these two defaults.
		"sasl.login.refresh.min.period.seconds=0",
		"sasl.login.refresh.buffer.seconds=0",
		"sasl.login.refresh.window.factor=0.5",
	}
	if certificate != nil {
		settings = []string{
			"security.protocol=SSL", "ssl.keystore.type=PEM", "ssl.keystore.location=" + certificate.KeyFile,
		}
	}
	c.runProgram(report, append([]string{
		"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", filepath.Join(kafkaLibs(c.t), "*"),
		"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=" + c.issuer.URL + "/token",
		"testdata/RoundTrips.java", topic,
		"bootstrap.servers=" + c.address(0), "ssl.truststore.type=PEM", "ssl.truststore.location=" + c.clusterCAFile(),
	}, settings...)...)
}

func kafkaPython(t testing.TB) string {
	python := cmp.Or(os.Getenv("PYTHON"), "python3")
	if err := exec.Command(python, "-c", "import confluent_kafka").Run(); err != nil {
		const reason = `PYTHON must name one with confluent-kafka: "bash .ci/run kafka_clients" installs it`
		if os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
			t.Fatal(reason)
		}
		t.Skip(reason)
	}
	return python
}

func startLibrdkafka(c *company, team, topic string, certificate *signintest.Certificate, report func(string)) {
	settings := []string{
		"security.protocol=sasl_ssl",
		"sasl.mechanism=OAUTHBEARER",
		"sasl.oauthbearer.method=oidc",
		"sasl.oauthbearer.token.endpoint.url=" + c.issuer.URL + "/token",
		"sasl.oauthbearer.client.id=" + team,
		"sasl.oauthbearer.client.secret=any",
	}
	if certificate != nil {
		file := certificate.KeyFile
		settings = []string{"security.protocol=ssl", "ssl.certificate.location=" + file, "ssl.key.location=" + file}
	}
	c.runProgram(report, append([]string{
		kafkaPython(c.t), "testdata/round_trips.py", topic,
		"bootstrap.servers=" + c.address(0), "ssl.ca.location=" + c.clusterCAFile(),
	}, settings...)...)
}

func startFranz(c *company, team, topic string, certificate *signintest.Certificate, report func(string)) {
	opts := []kgo.Opt{kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.DefaultProduceTopic(topic)}
	var franz *kgo.Client
	if certificate == nil {
		franz = c.clientAs(team, opts...)
	} else { // it would retry a failed handshake for ever
		secure := kgo.DialTLSConfig(certificate.Present(c.trust))
		franz = c.client(append(opts, secure, kgo.WithHooks(alerts(report)))...)
	}
	go func() {
		for {
			if err := franz.ProduceSync(c.ctx, kgo.StringRecord("record")).FirstErr(); err != nil {
				report(err.Error())
				return
			}
			fetches := franz.PollFetches(c.ctx)
			if err := fetches.Err(); err != nil {
				report(err.Error())
				return
			}
			fetches.EachRecord(func(r *kgo.Record) { report(fmt.Sprint(r.Offset)) })
			<-time.After(100 * time.Millisecond) // the pace of the other clients
		}
	}()
}

// alerts reports the alerts of TLS that franz-go reads.
type alerts func(string)

func (report alerts) OnBrokerRead(_ kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	if isAlert(err) {
		report(err.Error())
	}
}

// startClients starts one client of each sort. Their teams' names end with a suffix. issue may be nil.
func (c *company) startClients(suffix string, issue func(team string) *signintest.Certificate) (all []*roundTrips) {
	for sort, start := range map[string]starter{"java": startJava, "librdkafka": startLibrdkafka, "franz": startFranz} {
		r := &roundTrips{name: sort + suffix}
		c.addTeams(r.name)
		c.create(r.name+"-orders", 1)
		var certificate *signintest.Certificate
		if issue != nil {
			certificate = issue(r.name)
		}
		start(c, r.name, r.name+"-orders", certificate, r.report)
		all = append(all, r)
	}
	return all
}

// awaitRecords returns once each client has read ten further records.
func (c *company) awaitRecords(when string, clients []*roundTrips) {
	c.t.Helper()
	for _, r := range clients {
		before, _ := r.state()
		c.until(r.name+" reads "+when, func() bool {
			read, failure := r.state()
			if failure != "" {
				c.t.Fatalf("%s fails %s, %s", r.name, when, failure)
			}
			return read >= before+10
		})
	}
}

func (c *company) awaitFailures(pattern string, clients []*roundTrips) {
	c.t.Helper()
	for _, r := range clients {
		var failure string
		c.until(r.name+" fails", func() bool {
			_, failure = r.state()
			return failure != ""
		})
		c.t.Logf("%s fails %s", r.name, failure)
		if !regexp.MustCompile(pattern).MatchString(failure) {
			c.t.Errorf("the failure of %s doesn't match %s", r.name, pattern)
		}
	}
}

func (c *company) revokeClients(clients []*roundTrips) {
	for _, r := range clients {
		c.revoke(r.name)
	}
}

func TestClientsSignInWithOAuth(t *testing.T) {
	await.Long(t)
	const lifetime = 12 * time.Second
	c := startCompany(t, 3, signintest.StartPlainIssuer(t), nil)
	c.issuer.SetLifetime(lifetime)
	clients := c.startClients("", nil)
	c.awaitRecords("at first", clients)

	for range 2 { // the second rotation withdraws the first key
		c.issuer.Rotate()
		<-time.After(lifetime) // all tokens of the previous key expire
		c.awaitRecords("after a rotation", clients)
	}
	c.issuer.SetDown(true)
	c.signIn(0, c.issuer.BadTokens("shop")["forged"]) // so the node asks at once
	c.awaitFinding(client.CauseIssuerUnreachable, "only tokens with the keys that it knows")
	<-time.After(lifetime)
	c.awaitRecords("while the issuer is down", clients)

	c.revokeClients(clients)
	c.awaitFailures(`(?i)(authorization|authentication).?(failed|exception)|unexpected data in oauth`, clients)
}

func TestClientsSignInWhileAnotherTeamComesAndGoes(t *testing.T) {
	await.Long(t)
	c := startCompany(t, 3, signintest.StartPlainIssuer(t), nil)
	clients := c.startClients("", nil)
	c.awaitRecords("at first", clients)
	admin := c.adminAs(func() string { return c.issuer.Token("operator") })

	created, err := admin.CreateUser(c.ctx, client.NewUser{Name: "new", Credential: client.NewCredential{Role: "kafka:produce=new-"}})
	must(t, err)
	c.awaitRecords("after the first user of the cluster", clients)
	rotated, err := admin.UpdateUser(c.ctx, "new", client.UserUpdate{Add: &client.NewCredential{}, Rotate: true})
	must(t, err)
	c.awaitRecords("after a rotation", clients)
	if _, err := c.adminAs(func() string { return created.Token }).Status(c.ctx); !errors.Is(err, client.CodeUnauthorized) {
		t.Errorf("the old token gets %v", err)
	}

	team := c.adminAs(func() string { return rotated.Token })
	c.until("the status reports a team that keeps being refused", func() bool {
		if _, err := team.Topic(c.ctx, "java-orders"); !errors.Is(err, client.CodeForbidden) {
			t.Fatalf("another team's topic gets %v", err)
		}
		<-time.After(time.Second) // the pace of a client that retries
		status, err := admin.Status(c.ctx)
		return err == nil && slices.ContainsFunc(status.Diagnosis.Findings, func(f client.Finding) bool {
			return f.Cause == client.CauseUserRefused && strings.Contains(f.Message, "new asks for")
		})
	})
	_, err = admin.RevokeUser(c.ctx, "new", false)
	must(t, err)
	c.awaitRecords("after a revocation", clients)
}

func TestClientsSignInWithCertificates(t *testing.T) {
	await.Long(t)
	c := startCompany(t, 3, signintest.StartPlainIssuer(t), nil)
	issuing := func(ca *signintest.Certificate, lifetime time.Duration) func(string) *signintest.Certificate {
		return func(team string) *signintest.Certificate { return ca.Issue(team, lifetime) }
	}
	trust := func(cas ...*signintest.Certificate) {
		var bundle []byte
		for _, ca := range cas {
			bundle = append(bundle, caPEM(ca)...)
		}
		must(t, os.WriteFile(c.clientCA.File, bundle, 0o600))
	}
	old, next := c.clientCA, signintest.NewCA(t, "next")
	expiring := c.startClients("1", issuing(old, 45*time.Second))
	c.awaitRecords("at first", expiring)

	trust(old, next)
	renewed := c.startClients("2", issuing(next.Intermediate("clients"), time.Hour))
	c.awaitRecords("with the next CA", renewed)
	c.awaitFailures(`(?i)certificate.expired|expired certificate`, expiring)
	trust(next)
	c.awaitRecords("without the old CA", renewed)

	c.revokeClients(renewed)
	c.awaitFailures(`(?i)authorization.?(failed|exception)`, renewed)
}

//go:build long

package e2e

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// scriptOutput returns the standard output. The error contains all that the script has printed.
func scriptOutput(ctx context.Context, script string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "sh", "-ec", script)
	cmd.Stderr = &stderr
	cmd.WaitDelay = 5 * time.Second // its children keep the pipes open
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%w: %s%s", err, out, &stderr)
	}
	return string(out), nil
}

func (n *network) prints(script, want string) {
	n.t.Helper()
	if out, err := scriptOutput(n.t.Context(), script); err != nil || out != want {
		n.t.Fatalf("%s prints %q, want %q: %v", script, out, want, err)
	}
}

func (n *network) failsWith(script, want string) {
	n.t.Helper()
	if _, err := scriptOutput(n.t.Context(), script); err == nil || !strings.Contains(err.Error(), want) {
		n.t.Errorf("%s ends with %v, want %q", script, err, want)
	}
}

func (n *network) servesKcatAlone(admin int) {
	n.t.Helper()
	n.shell(fmt.Sprintf("%s wait --nodes 1 --server 127.0.0.1:%d", n.programs.app, admin))
	n.prints("echo tea | kcat -b 127.0.0.1:9092 -P -t orders", "")
	n.prints("kcat -b 127.0.0.1:9092 -G billing -o beginning -e -q orders", "tea\n")
	n.until("the status is healthy", patience, func(ctx context.Context) error {
		_, err := scriptOutput(ctx, fmt.Sprintf("%s status --server 127.0.0.1:%d", n.programs.app, admin))
		return err
	})
}

// loneNode returns a member that forms a cluster by itself.
func (n *network) loneNode(environment ...string) *member {
	m := n.members[0]
	m.binary = n.programs.app
	m.peers = []string{m.address()}
	m.environment = append(environment, "RIVVEN_PARTITIONING_REPLICATION_FACTOR=1", "RIVVEN_KAFKA_CREATE_PARTITIONS=1")
	writeFile(n.t, m.config, []byte(m.yaml()))
	return m
}

func TestKafkaSetupWithOneDevNode(t *testing.T) {
	needKcat(t)
	inNamespaceWith(t, nodeFolder, func(n *network) {
		n.members[0].runProgram(n.programs.app, nil, "dev", "--kafka", "--nodes", "1")
		n.servesKcatAlone(9094)
		n.prints(`ss -Hlntu | awk '$5 !~ /^127/'`, "")
		for args, want := range map[string]string{
			"run --kafka-insecure-host kafka":                                     "unknown flag",
			"dev --kafka-insecure-host kafka":                                     "needs --kafka",
			"dev --kafka --kafka-mapped-address 127.0.0.1:9092":                   "needs --kafka-insecure-host",
			"dev --kafka --kafka-insecure-host kafka:9092":                        "without a port",
			"dev --kafka --kafka-insecure-host 0.0.0.0":                           "that clients dial",
			"dev --kafka --kafka-insecure-host --ephemeral":                       "that clients dial",
			"dev --kafka --kafka-insecure-host kafka --kafka-mapped-address 9092": "want the host:port",
			"dev --kafka --kafka-insecure-host kafka --ephemeral":                 "already in use",
		} {
			n.failsWith(n.programs.app+" "+args, want)
		}
	})
}

func TestKafkaSetupWithOneRunningNode(t *testing.T) {
	needKcat(t)
	inNamespaceWith(t, nodeFolder, func(n *network) {
		m := n.loneNode("RIVVEN_KAFKA_BIND_ADDRESS=127.0.0.1:9092")
		m.run("run", "--config", m.config)
		n.servesKcatAlone(m.admin)
	})
}

// securedNode is a lone node with TLS and tokens, and an admin's token in RIVVEN_TOKEN.
type securedNode struct {
	*network
	m *member
	// rivven begins a command with the node's variables.
	rivven string
	tokens string
}

func (n *network) securedNode(environment ...string) securedNode {
	s := securedNode{network: n, tokens: filepath.Join(n.dir, "tokens")}
	s.m = n.loneNode(append(environment, "RIVVEN_KAFKA_BIND_ADDRESS=0.0.0.0:9092", "RIVVEN_ADMIN_TOKEN_FILE="+s.tokens, "RIVVEN_ADMIN_HEALTH_ADDRESS=127.0.0.1:9095")...)
	s.rivven = strings.Join(s.m.environment, " ") + " " + n.programs.app
	n.t.Setenv("RIVVEN_TOKEN", s.newToken("operator"))
	return s
}

func (s securedNode) newToken(args string) string {
	token, err := scriptOutput(s.t.Context(), s.rivven+" access create --file "+s.tokens+" "+args)
	s.must(err)
	return strings.TrimSpace(token)
}

func (s securedNode) launch() {
	s.m.run("run", "--config", s.m.config)
	s.shell(fmt.Sprintf("%s wait --nodes 1 --server 127.0.0.1:%d", s.rivven, s.m.admin))
}

func (s securedNode) awaitLog(words ...string) {
	s.t.Helper()
	s.until("the log", patience, func(context.Context) error {
		if len(s.m.log.lines(words...)) == 0 {
			return fmt.Errorf("no line has %q", words)
		}
		return nil
	})
}

func (s securedNode) awaitMetric(name string, want int64) {
	s.t.Helper()
	health := &member{c: s.cluster, admin: 9095} // it asks for no token
	s.until(name, patience, func(ctx context.Context) error {
		if got := int64(health.metric(ctx, name)); got != want {
			return fmt.Errorf("it is %d, want %d", got, want)
		}
		return nil
	})
}

func TestKafkaSetupReportsFailedHandshakes(t *testing.T) {
	inNamespaceWith(t, nodeFolder, func(n *network) {
		s := n.securedNode("RIVVEN_KAFKA_ADVERTISE_ADDRESS=kafka.test:9092")
		n.failsWith(s.rivven+" config check "+s.m.config, "are sent to kafka.test")
		s.launch()
		dial := func() net.Conn {
			socket, err := net.Dial("tcp", "127.0.0.1:9092")
			n.must(err)
			t.Cleanup(func() { socket.Close() })
			return socket
		}
		ours := x509.NewCertPool()
		ours.AppendCertsFromPEM([]byte(textOf(t, filepath.Join(s.m.dataDir(), "tls", "ca.pem"))))
		// Neither a good client nor a health check counts.
		good := tls.Client(dial(), &tls.Config{RootCAs: ours, ServerName: "localhost"})
		n.must(good.Handshake())
		good.Close()
		probe := dial()
		n.must(probe.(*net.TCPConn).CloseWrite())
		io.Copy(io.Discard, probe)

		const failures = `rivven_kafka_refusals_total{reason="handshake"}`
		kafkaNodes{n}.send(dial(), &kmsg.ApiVersionsRequest{})
		s.awaitLog("refused a client", "handshake", "SASL_SSL")
		s.awaitMetric(failures, 1)
		for i, wrong := range []*tls.Config{
			{RootCAs: x509.NewCertPool(), ServerName: "localhost"},
			{RootCAs: ours, ServerName: "kafka.test"},
			{RootCAs: ours, ServerName: "localhost", MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11},
		} {
			if tls.Client(dial(), wrong).Handshake() == nil {
				t.Fatalf("handshake %d succeeds", i)
			}
			s.awaitMetric(failures, int64(2+i))
		}
		s.awaitLog("lacks an advertised host", "kafka.test")
	})
}

// signCertificate makes a certificate without a SPIFFE id. It signs itself if issuer is nil.
func (n *network) signCertificate(template *x509.Certificate, issuer *tls.Certificate) *tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	n.must(err)
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	template.NotBefore = time.Now().Add(-24 * time.Hour)
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.Leaf, key.Public(), issuer.PrivateKey)
	n.must(err)
	leaf, err := x509.ParseCertificate(der)
	n.must(err)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

func TestKafkaSetupWithACompanysCertificate(t *testing.T) {
	needKcat(t)
	inNamespaceWith(t, nodeFolder, func(n *network) {
		dir := t.TempDir()
		root := n.signCertificate(&x509.Certificate{
			Subject: pkix.Name{CommonName: "company"}, NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		}, nil)
		company := &certs.CA{Certificate: root.Leaf}
		issue := func(host string, left time.Duration) *x509.Certificate {
			pair := n.signCertificate(&x509.Certificate{Subject: pkix.Name{CommonName: host}, DNSNames: []string{host}, NotAfter: time.Now().Add(left)}, root)
			writeCertificate(t, dir, company, pair)
			return pair.Leaf
		}
		serves := func(want *x509.Certificate) {
			t.Helper()
			for _, address := range []string{"localhost:9092", "localhost:19092"} {
				socket, err := tls.Dial("tcp", address, &tls.Config{RootCAs: company.Pool()})
				n.must(err)
				if !socket.ConnectionState().PeerCertificates[0].Equal(want) {
					t.Errorf("%s has another certificate", address)
				}
				socket.Close()
			}
		}
		s := n.securedNode("RIVVEN_KAFKA_TLS_CERT="+dir+"/node.pem", "RIVVEN_KAFKA_TLS_KEY="+dir+"/node.key", "RIVVEN_KAFKA_ADVERTISE_ADDRESS=localhost:9092",
			"RIVVEN_KAFKA_SECOND_BIND_ADDRESS=0.0.0.0:19092", "RIVVEN_KAFKA_SECOND_ADVERTISE_ADDRESS=localhost:19092")
		check := s.rivven + " config check " + s.m.config
		issue("other.test", time.Hour)
		n.failsWith(check, "kafka.second_bind_address are sent to localhost")
		issue("localhost", -time.Hour)
		n.failsWith(check, "expired at")
		writeFile(t, dir+"/node.pem", []byte("a keystore"))
		n.failsWith(check, "want PEM files")
		first := issue("localhost", 30*time.Minute)
		s.launch()
		serves(first)
		n.shell(check + " | grep 'warning: kafka.tls_cert .* expires at'")
		s.awaitMetric("rivven_certificate_expiry_timestamp_seconds", first.NotAfter.Unix())
		n.prints("echo tea | kcat -b localhost:19092 -P -t app-orders -X security.protocol=sasl_ssl -X ssl.ca.location="+dir+"/ca.pem"+
			" -X sasl.mechanism=PLAIN -X sasl.username=app -X sasl.password="+s.newToken("app --produce app- --manage app-"), "")
		n.shell("grep '^kafka:produce=app-;manage=app- app ' " + s.tokens)

		renewed := issue("localhost", 48*time.Hour)
		serves(renewed)
		for cause, spoil := range map[string]func(){
			"other.test": func() { issue("other.test", time.Hour) },
			"expired at": func() { issue("localhost", -time.Hour) },
			"key input":  func() { writeFile(t, dir+"/node.key", nil) },
		} {
			spoil()
			serves(renewed)
			s.awaitLog("new kafka.tls_cert refused", cause)
		}
		serves(issue("localhost", 48*time.Hour))
	})
}

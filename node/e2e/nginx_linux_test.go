//go:build long

package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const nginxProgram = "/usr/sbin/nginx"

// nginxConfig has a rate limit, a short timeout, and errors that look like a node's. The user is the namespace's only one.
const nginxConfig = `daemon off; master_process off; user root; pid nginx.pid; error_log stderr;
events {}
http {
	access_log off;
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
	limit_req_zone $server_port zone=all:1m rate=50r/s;
	upstream nodes { %s }
	server {
		listen 127.0.0.1:%d ssl http2;
		ssl_certificate data1/tls/node.pem;
		ssl_certificate_key data1/tls/node.key;
		default_type application/json;
		error_page 502 = @failed;
		error_page 504 = @late;
		location @failed { return 503 '{"code":"unavailable","message":"the upstream has failed"}'; }
		location @late { return 504 '{"code":"gateway_timeout"}'; }
		location / {
			limit_req zone=all burst=5 nodelay;
			limit_req_status 429;
			proxy_pass http://nodes;
			proxy_set_header Host $http_host;
			proxy_next_upstream off;
			proxy_read_timeout 2s;
		}
	}
}`

func (s *tillService) startNginx(proxy *member) {
	var upstreams string
	for _, m := range s.members {
		upstreams += fmt.Sprintf("server 127.0.0.1:%d max_fails=0; ", m.admin)
	}
	writeFile(s.t, proxy.config, fmt.Appendf(nil, nginxConfig, upstreams, proxy.admin))
	proxy.runProgram(nginxProgram, nil, "-p", s.dir, "-c", proxy.config)
}

// leavesCutOffNode requires that a client with short deadlines gets away from the first node.
func (s *tillService) leavesCutOffNode() {
	alone := s.connect(client.Config{Token: "operator-s3cret"}, s.members[0])
	s.until("the node knows that it is cut off", patience, func(ctx context.Context) error {
		if _, err := alone.Ready(ctx); !errors.Is(err, client.CodeNotReady) {
			return errors.Join(errors.New("it doesn't say so"), err)
		}
		return nil
	})
	direct := ringactor.Via(s.connect(client.Config{Token: "web-s3cret"}, s.members...))
	s.until("a client leaves the node", patience, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		_, err := tillTotal.Ask(ctx, s.tills.Run(direct, "0"), struct{}{})
		return err
	})
}

func TestAServiceBehindNginx(t *testing.T) {
	if _, err := os.Stat(nginxProgram); err != nil && os.Getenv("RIVVEN_REQUIRE_PROGRAMS") == "" {
		t.Skipf("needs nginx: %v", err)
	}
	inNamespace(t, func(n *network) {
		s := &tillService{cluster: n.cluster, tillApp: newTillApp[secondSale](true), pace: 500 * time.Millisecond}
		proxy := &member{c: n.cluster, admin: freeport.Ports(t, 1)[0], config: filepath.Join(s.dir, "nginx.conf"), log: &output{}}
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(s.ca.CertificatePEM())
		s.nodes = ringactor.Via(s.connect(client.Config{Token: "web-s3cret", TLS: &tls.Config{RootCAs: roots}, AddHeaders: s.countAttempt}, proxy))
		s.startNginx(proxy)
		s.start("first", s.members...)
		s.openTills()
		untilLogged := func(text string) {
			before := len(proxy.log.lines(text))
			s.until("nginx logs "+text, patience, func(context.Context) error {
				if len(proxy.log.lines(text)) == before {
					return errors.New("it hasn't")
				}
				return nil
			})
		}
		first, second := s.members[0], s.members[1]
		s.sellDuring(func() {
			// The second node handles requests, but its answers are lost. Then it dies with some of them.
			n.drop("input", fmt.Sprintf("tcp sport %d meta length > 100", second.admin))
			untilLogged("upstream timed out")
			second.kill()
			n.shell("nft flush ruleset")
			untilLogged("Connection refused")
			s.start("first", second)
			s.restarts++
			s.awaitSales()

			for _, end := range []string{"sport", "dport"} {
				n.drop("input", fmt.Sprintf("udp %s { %d, %d }", end, first.main, first.gossip))
			}
			s.leavesCutOffNode()
			s.awaitSales()
			n.shell("nft flush ruleset")

			proxy.kill()
			s.startNginx(proxy)
			for _, m := range s.members {
				m.signal(interrupt)
				m.wait(patience)
				s.start("second", m)
				s.restarts++
				s.awaitSales()
			}
		})
		s.expectQuery(nil)
		s.checkTakings()
	})
}

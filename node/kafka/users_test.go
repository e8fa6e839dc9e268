//go:build long

package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/kafka"
)

func (c *cluster) adminAt(i int, token string) *client.Client {
	admin, err := client.New(client.Config{Addresses: []string{c.nodes[i].AdminAddress()}, Token: token})
	must(c.t, err)
	c.t.Cleanup(admin.Close)
	return admin
}

// tryPassword returns the code of an authentication, or an error if the node has closed the connection.
func (c *cluster) tryPassword(i int, token string) (int16, error) {
	w := c.dial(i)
	defer w.Close()
	request := &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00\x00" + token)}
	if _, err := w.Write(kafka.Frames(request)); err != nil {
		return 0, err
	}
	response, err := kafka.ReadAnswer(w, request)
	if err != nil {
		return 0, err
	}
	return response.(*kmsg.SASLAuthenticateResponse).ErrorCode, nil
}

func (c *cluster) wantPassword(i int, token string, want *kerr.Error) {
	c.t.Helper()
	c.until("the node answers", func() bool {
		code, err := c.tryPassword(i, token)
		if err == nil {
			wantCode(c.t, fmt.Sprintf("%.10s at node %d", token, i+1), code, want)
		}
		return err == nil
	})
}

func (c *cluster) wantStatus(i int, token, path string, want int) {
	c.t.Helper()
	request, err := http.NewRequestWithContext(c.ctx, http.MethodGet, "http://"+c.nodes[i].AdminAddress()+path, nil)
	must(c.t, err)
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	must(c.t, err)
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); response.StatusCode != want {
		c.t.Errorf("%s gets %d for %s from node %d, want %d: %.200s", token, response.StatusCode, path, i+1, want, body)
	}
}

func TestARevokedTokenStaysDeadWhenANodeReturns(t *testing.T) {
	const kept = "admin root root\nread-only+states support support\n"
	c := startCluster(t, func(cfg *node.Config) {
		cfg.Admin.TokenFile = filepath.Join(t.TempDir(), "tokens")
		must(t, os.WriteFile(cfg.Admin.TokenFile, []byte(kept+"admin former former\nkafka:produce=orders team team\n"), 0o600))
	})
	root := c.adminAt(0, "root")
	shop, err := root.CreateUser(c.ctx, client.NewUser{Name: "shop", Credential: client.NewCredential{Role: "kafka:produce=shop-"}})
	must(t, err)
	for i := range c.nodes {
		if !slices.Contains(shop.Lagging, uint64(i+1)) { // only on an overloaded machine
			c.wantPassword(i, shop.Token, nil)
		}
	}
	keys, err := c.adminAt(0, "support").ListConfig(c.ctx, client.ListOptions{Limit: 1, Prefix: "cluster$a"})
	if err != nil || len(keys.Entries) > 0 || keys.More {
		t.Errorf("the keys with the hashes are listed as %+v: %v", keys, err)
	}
	c.wantStatus(0, "support", "/v1/config/cluster$access/users/shop", http.StatusNotFound)
	c.wantPassword(2, "team", nil)

	must(t, c.nodes[2].Shutdown(c.ctx))
	for _, cfg := range c.configs[:2] {
		must(t, os.WriteFile(cfg.Admin.TokenFile, []byte(kept), 0o600))
	}
	c.until("the status names the stopped node's file", func() bool {
		status, err := root.Status(c.ctx)
		return err == nil && slices.ContainsFunc(status.Diagnosis.Findings, func(f client.Finding) bool {
			return f.Cause == client.CauseTokensDiffer && strings.Contains(f.Message, "those of node 3")
		})
	})
	for _, name := range []string{"former", "team", "shop"} {
		revoked, err := root.RevokeUser(c.ctx, name, true)
		if err != nil || !slices.Contains(revoked.Lagging, 3) {
			t.Fatalf("revoking %s: %+v, %v", name, revoked, err)
		}
	}

	// Node 3 returns alone, and so can't learn anything.
	done, cancel := context.WithCancel(c.ctx)
	cancel()
	for _, n := range c.nodes[:2] {
		_ = n.Shutdown(done)
	}
	c.start(2)
	c.wantStatus(2, "former", "/v1/backup", http.StatusServiceUnavailable)
	c.wantStatus(2, "former", "/v1/config?stale=true", http.StatusServiceUnavailable)
	c.wantStatus(2, "unknown", "/v1/whoami", http.StatusServiceUnavailable)
	c.wantStatus(2, "root", "/v1/peers", http.StatusOK)
	c.wantStatus(2, "support", "/metrics", http.StatusOK)
	if code, err := c.tryPassword(2, "team"); err == nil {
		t.Errorf("a node that hasn't caught up answers with %v", kerr.ErrorForCode(code))
	}

	c.start(0)
	c.wantPassword(2, "team", kerr.SaslAuthenticationFailed)
	c.wantPassword(2, shop.Token, kerr.SaslAuthenticationFailed)
	c.wantPassword(2, "root", nil)
	c.wantStatus(2, "former", "/v1/backup", http.StatusUnauthorized)

	// A node that loses the majority goes on with what it knows.
	_ = c.nodes[0].Shutdown(done)
	c.wantStatus(2, "support", "/v1/whoami", http.StatusOK)
}

func TestTheFirstUserClosesAClusterWithoutTokens(t *testing.T) {
	c := startNodes(t, 1, nil)
	c.wantPassword(0, "anything", nil)
	open, local := c.dial(0), c.adminAt(0, "")
	wantCode(t, "before", open.createTopic("orders", 1), nil)
	_, err := local.CreateUser(c.ctx, client.NewUser{Name: "viewer", Credential: client.NewCredential{Role: "read-only"}})
	if !errors.Is(err, client.CodeRefused) {
		t.Errorf("a first user who is no admin: %v", err)
	}
	root, err := local.CreateUser(c.ctx, client.NewUser{Name: "root", Credential: client.NewCredential{Role: "admin"}})
	must(t, err)
	open.send(&kmsg.MetadataRequest{})
	if _, err := kafka.ReadAnswer(open, &kmsg.MetadataRequest{}); err == nil {
		t.Error("a connection from before is still served")
	}
	for range 2 {
		c.wantPassword(0, "anything", kerr.SaslAuthenticationFailed)
		c.wantPassword(0, root.Token, nil)
		c.wantStatus(0, "", "/v1/topics", http.StatusUnauthorized)
		c.wantStatus(0, root.Token, "/v1/topics", http.StatusOK)
		must(t, c.nodes[0].Shutdown(c.ctx))
		c.start(0)
	}
}

package node_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func TestAServiceCallsOverTLS(t *testing.T) {
	t.Parallel()
	jars := ringactor.Define[int]("jar", ringactor.Replicas(1))
	drop := ringactor.Handle(jars, "Drop", func(_ *ringactor.Turn, coins *int, more int) (int, error) {
		*coins += more
		return *coins, nil
	}).Expose()
	f := newFleet(t, 1)
	cfg := f.config(0)
	cfg.Admin.Bind, cfg.Admin.TokenFile = "0.0.0.0:0", filepath.Join(f.dir, "tokens") // loopback is served without TLS
	writeFile(t, cfg.Admin.TokenFile, []byte("caller:jar web s3cret\n"))
	n, err := f.tryStart(cfg, node.WithKinds(jars.Kind))
	if err != nil {
		t.Fatal(err)
	}
	f.ready(n)
	_, port, _ := net.SplitHostPort(n.AdminAddress())
	via := func(roots *x509.CertPool, onAttempt func(context.Context, http.Header)) ringactor.Node {
		c, err := client.New(client.Config{Addresses: []string{"127.0.0.1:" + port}, Token: "s3cret", TLS: &tls.Config{RootCAs: roots}, AddHeaders: onAttempt})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return ringactor.Via(c)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	roots := x509.NewCertPool()
	roots.AddCert(f.ca.Certificate)
	if coins, err := drop.Request(ctx, via(roots, nil), "tips", 2); coins != 2 {
		t.Errorf("got %d, want 2: %v", coins, err)
	}

	attempts := 0
	_, err = drop.Request(ctx, via(x509.NewCertPool(), func(context.Context, http.Header) {
		attempts++
		if attempts == 2 {
			cancel()
		}
	}), "tips", 5)
	if !errors.Is(err, ringactor.ErrUnavailable) || !strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("without the cluster's CA: %v", err)
	}
}

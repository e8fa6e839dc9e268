package quictransport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

func TestLargestDatagramFitsTheFirstPackets(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ca, err := certs.NewCA("rivven", time.Now(), time.Hour)
	check(err)
	certificate, err := ca.IssueNode(1, time.Now(), time.Hour)
	check(err)
	secure := &tls.Config{Certificates: []tls.Certificate{*certificate}, InsecureSkipVerify: true, NextProtos: []string{"test"}}
	config := &quic.Config{EnableDatagrams: true, DisablePathMTUDiscovery: true}
	listener, err := quic.ListenAddr("127.0.0.1:0", secure, config)
	check(err)
	defer func() { _ = listener.Close() }()
	for family, size := range map[string]int{"127.0.0.1": transport.DatagramMax, "::1": 1195} {
		out, err := quic.DialAddr(ctx, listener.Addr().String(), secure, forPath(config.Clone(), netip.MustParseAddr(family)))
		check(err)
		in, err := listener.Accept(ctx)
		check(err)
		check(out.SendDatagram(make([]byte, size)))
		if got, err := in.ReceiveDatagram(ctx); len(got) != size {
			t.Errorf("packets as for %s: got %d of %d bytes, %v", family, len(got), size, err)
		}
		check(out.CloseWithError(0, ""))
	}
}

func TestLookupPrefersFreshAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := make(chan string, 1)
		tr := New(Config{Resolver: func(context.Context, string) ([]netip.Addr, error) {
			if answer := <-answers; answer != "" {
				return []netip.Addr{netip.MustParseAddr(answer)}, nil
			}
			return nil, errors.New("no such host")
		}}).(*Transport)
		defer tr.Close()
		expect := func(want string) {
			t.Helper()
			addrs, stale, err := tr.lookup(t.Context(), "peer", netip.MustParseAddr("127.0.0.9"))
			if got := fmt.Sprint(addrs, stale); got != want || err != nil {
				t.Errorf("got %s, %v, want %s", got, err, want)
			}
		}
		expect("[127.0.0.9] true")
		answers <- "127.0.0.1" // too late for that dial
		synctest.Wait()
		answers <- ""
		expect("[127.0.0.1 127.0.0.9] true")
		answers <- "127.0.0.2"
		expect("[127.0.0.2] false")
	})
}

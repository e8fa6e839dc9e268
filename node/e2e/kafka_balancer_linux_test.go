//go:build long

package e2e

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// balancer hands TCP connections to the nodes in turn. Like those in production, it prefers the nodes that were ready when it
// last asked, and leaves open connections alone.
type balancer struct {
	backends []*backend
	turn     atomic.Int64
}

type backend struct {
	address string
	isReady atomic.Bool
}

// startBalancer returns the balancer's address. addressOf says where a member listens.
func startBalancer(t *testing.T, members []*member, addressOf func(*member) string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &balancer{}
	var running sync.WaitGroup
	for _, m := range members {
		node, api := &backend{address: addressOf(m)}, m.client()
		b.backends = append(b.backends, node)
		running.Go(func() {
			for pace := time.Tick(500 * time.Millisecond); t.Context().Err() == nil; <-pace {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				_, err := api.Ready(ctx)
				cancel()
				node.isReady.Store(err == nil)
			}
		})
	}
	running.Go(func() {
		for {
			front, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { b.forward(t.Context(), front) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	return listener.Addr().String()
}

func (b *balancer) forward(ctx context.Context, front net.Conn) {
	defer front.Close()
	back := b.dial()
	if back == nil {
		return
	}
	defer context.AfterFunc(ctx, func() { back.Close() })()
	go func() {
		io.Copy(back, front)
		back.Close()
	}()
	io.Copy(front, back)
}

// dial tries the nodes that are ready, and then the others.
func (b *balancer) dial() net.Conn {
	first := int(b.turn.Add(1))
	for _, isReady := range []bool{true, false} {
		for i := range b.backends {
			node := b.backends[(first+i)%len(b.backends)]
			if node.isReady.Load() != isReady {
				continue
			}
			if conn, err := net.DialTimeout("tcp", node.address, time.Second); err == nil {
				return conn
			}
		}
	}
	return nil
}

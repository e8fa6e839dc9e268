package quictransport

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// lookupDeadline leaves the resolver time to try all name servers. A lookup outlives the dial
	// that began it, and serves the next one.
	lookupDeadline = 30 * time.Second
	// lookupPatience is how long a lookup may take before known addresses are used instead.
	lookupPatience = 100 * time.Millisecond
	// namesMax bounds each table of names. A further entry replaces any other.
	namesMax = 8192
)

// names remembers where peers were, so that members reach each other while DNS fails.
type names struct {
	mu    sync.Mutex
	hosts map[string]*hostEntry
	peers map[string]seenPeer // by the host:port that they advertise
}

// hostEntry is what the resolver has said about a name.
type hostEntry struct {
	addrs   []netip.Addr  // of the last lookup that succeeded
	err     error         // of the last lookup
	running chan struct{} // closed when the present lookup ends; nil if none runs
	began   time.Time     // of that lookup
}

// seenPeer is the source of a connection that was accepted.
type seenPeer struct {
	node uint64
	addr netip.Addr
}

func putBounded[V any](table map[string]V, key string, value V) {
	if _, replaces := table[key]; !replaces && len(table) >= namesMax {
		for other := range table {
			delete(table, other)
			break
		}
	}
	table[key] = value
}

// Advertises records that the peer, whose Hello was accepted, has these addresses. Its IP address
// stands in for their names while they can't be resolved.
func (c *Connection) Advertises(addresses ...string) {
	n := &c.t.names
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, address := range addresses {
		putBounded(n.peers, address, seenPeer{c.node, c.remote().Addr()})
	}
}

// seenAt returns the peer that advertised an address, unless another node is expected there.
func (n *names) seenAt(address string, expect uint64) seenPeer {
	n.mu.Lock()
	defer n.mu.Unlock()
	if seen := n.peers[address]; expect == 0 || expect == seen.node {
		return seen
	}
	return seenPeer{}
}

// lookup returns the addresses of a host. If the resolver is slow or fails, they are stale: those
// that it gave last, and then seen, if that is valid.
func (t *Transport) lookup(ctx context.Context, host string, seen netip.Addr) (addrs []netip.Addr, stale bool, err error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, false, nil
	}
	entry, before := t.refresh(host)
	known := slices.Clone(before.addrs)
	if seen.IsValid() && !slices.Contains(known, seen) {
		known = append(known, seen)
	}
	if len(known) > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, before.began.Add(lookupPatience))
		defer cancel()
	}
	select {
	case <-before.running:
		t.names.mu.Lock()
		addrs, err = entry.addrs, entry.err
		t.names.mu.Unlock()
	case <-ctx.Done():
		err = fmt.Errorf("looking %s up: no name server has answered yet: %w", host, ctx.Err())
	}
	if err == nil || len(known) == 0 {
		return addrs, false, err
	}
	t.config.Metrics.StaleLookups.Add(1)
	return known, true, nil
}

// refresh begins a lookup unless one runs. It returns the entry, and a copy from before its end.
func (t *Transport) refresh(host string) (*hostEntry, hostEntry) {
	t.names.mu.Lock()
	defer t.names.mu.Unlock()
	entry := t.names.hosts[host]
	if entry == nil {
		entry = &hostEntry{}
		putBounded(t.names.hosts, host, entry)
	}
	if entry.running != nil {
		return entry, *entry
	}
	entry.running = make(chan struct{})
	entry.began = time.Now()
	t.work.Go(func() {
		ctx, cancel := context.WithTimeout(t.ctx, lookupDeadline)
		defer cancel()
		addrs, err := t.resolve(ctx, host)
		t.names.mu.Lock()
		defer t.names.mu.Unlock()
		if entry.err = err; err == nil {
			entry.addrs = addrs
		}
		close(entry.running)
		entry.running = nil
	})
	return entry, *entry
}

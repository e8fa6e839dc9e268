package config

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
)

const (
	maxFileBytes      = 1 << 20
	hostLookupTimeout = 2 * time.Second
)

// Hosts is a table of host names in the format of /etc/hosts. The zero value is an empty table. Safe for concurrent use.
type Hosts struct {
	addrs map[string][]netip.Addr
}

// LoadHosts reads the hosts file at path; an empty path returns an empty table. The file may have at most 1 MiB. A line that is
// neither blank, a comment nor "address name…" is an error.
func LoadHosts(path string) (Hosts, error) {
	if path == "" {
		return Hosts{}, nil
	}
	b, err := wholefile.Read(path)
	if err != nil {
		return Hosts{}, fmt.Errorf("read hosts file: %w", err)
	}
	hosts := Hosts{addrs: map[string][]netip.Addr{}}
	lines := bufio.NewScanner(strings.NewReader(textfile.Lines(b)))
	lines.Buffer(nil, maxFileBytes)
	for n := 1; lines.Scan(); n++ {
		text, _, _ := strings.Cut(lines.Text(), "#")
		fields := strings.Fields(text)
		if len(fields) == 0 {
			continue
		}
		addr, err := netip.ParseAddr(fields[0])
		if err != nil || len(fields) < 2 {
			return Hosts{}, fmt.Errorf("%s:%d: %s is not \"address name…\"", path, n, shortQuote(lines.Text()))
		}
		for _, name := range fields[1:] {
			name = hostKey(name)
			if !slices.Contains(hosts.addrs[name], addr) {
				hosts.addrs[name] = append(hosts.addrs[name], addr)
			}
		}
	}
	return hosts, lines.Err()
}

// Addrs returns the addresses of name in the order of the file, and none if the table does not contain it. Case and a trailing dot are
// ignored.
func (h Hosts) Addrs(name string) []netip.Addr { return slices.Clone(h.addrs[hostKey(name)]) }

// Lookup returns the addresses of name from the table, or from the system's resolver if the table does not contain it. The address of
// an IP address is the address itself.
func (h Hosts) Lookup(ctx context.Context, name string) ([]netip.Addr, error) {
	if a, err := netip.ParseAddr(name); err == nil {
		return []netip.Addr{a}, nil
	}
	if addrs := h.Addrs(name); len(addrs) > 0 {
		return addrs, nil
	}
	return net.DefaultResolver.LookupNetIP(ctx, "ip", name)
}

func hostKey(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// host provides what the defaults depend on.
type host interface {
	Name() (string, error)
	Lookup(name string) []netip.Addr
	InterfaceAddrs() []netip.Addr
}

type systemHost struct{}

func (systemHost) Name() (string, error) { return os.Hostname() }

func (systemHost) Lookup(name string) []netip.Addr {
	ctx, cancel := context.WithTimeout(context.Background(), hostLookupTimeout)
	defer cancel()
	addrs, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name) // an unknown name has no addresses
	return addrs
}

func (systemHost) InterfaceAddrs() []netip.Addr {
	ifaces, err := net.Interfaces()
	if err != nil {
		return nil
	}
	var out []netip.Addr
	for _, i := range ifaces {
		if i.Flags&net.FlagUp == 0 || i.Flags&net.FlagLoopback != 0 {
			continue
		}
		addrs, err := i.Addrs()
		if err != nil {
			continue
		}
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				out = append(out, p.Addr())
			}
		}
	}
	return out
}

// noHost provides nothing, for defaults that must not depend on the machine.
type noHost struct{}

func (noHost) Name() (string, error)        { return "", errors.New("no host") }
func (noHost) Lookup(string) []netip.Addr   { return nil }
func (noHost) InterfaceAddrs() []netip.Addr { return nil }

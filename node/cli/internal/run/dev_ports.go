package run

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
)

// nodePorts are the UDP ports at which the nodes know each other: they stay the same as long as the data directory does.
type nodePorts struct {
	Main   int `json:"main"`
	Gossip int `json:"gossip"`
}

func local(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// devPorts returns the ports of an earlier run, at which the nodes know each other, and free ports for additional nodes.
func devPorts(file string, nodes int) ([]nodePorts, error) {
	var ports []nodePorts
	b, err := os.ReadFile(file) //nolint:gosec // a path of the caller's own
	switch {
	case err == nil:
		if err := json.Unmarshal(b, &ports); err != nil {
			return nil, fmt.Errorf("read %s: %w", file, err)
		}
	case !errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("read the ports of an earlier run: %w", err)
	}
	if len(ports) > nodes { // the others would wait for nodes that are not started
		return nil, command.Usage("%s has a cluster of %d nodes: run it with --nodes %d, or choose another --data-dir", filepath.Dir(file), len(ports), len(ports))
	}
	if len(ports) == nodes {
		return ports, nil
	}
	fresh, err := freePorts(nodes - len(ports))
	if err != nil {
		return nil, err
	}
	ports = append(ports, fresh...)
	if b, err = json.MarshalIndent(ports, "", "  "); err != nil {
		return nil, err
	}
	if err := wholefile.Replace(wholefile.File{Path: file, Data: b, Mode: 0o600}); err != nil {
		return nil, fmt.Errorf("keep the ports: %w", err)
	}
	return ports, nil
}

// freePorts returns free ports. It keeps every socket open until it has all of them, so that no port is returned twice.
func freePorts(n int) ([]nodePorts, error) {
	out := make([]nodePorts, n)
	for i := range out {
		for _, port := range []*int{&out[i].Main, &out[i].Gossip} {
			s, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
			if err != nil {
				return nil, fmt.Errorf("find a free port: %w", err)
			}
			defer func() { _ = s.Close() }() // nothing was sent on it
			*port = s.LocalAddr().(*net.UDPAddr).Port
		}
	}
	return out, nil
}

// listenFrom listens on n TCP ports: first and those after it, and any free port in place of one
// that is taken. 0 as first takes any free ports.
func listenFrom(first, n int) ([]net.Listener, error) {
	var out []net.Listener
	for i := range n {
		want := 0
		if first > 0 {
			want = first + i
		}
		l, err := net.Listen("tcp", local(want))
		if err != nil {
			l, err = net.Listen("tcp", local(0))
		}
		if err != nil {
			closeListeners(out)
			return nil, fmt.Errorf("find a free port: %w", err)
		}
		out = append(out, l)
	}
	return out, nil
}

func closeListeners(all []net.Listener) {
	for _, l := range all {
		closeListener(l)
	}
}

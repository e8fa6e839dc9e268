package part

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/start/wiring"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// complete takes the node's id and its cluster's name from the certificate, and checks the addresses.
func complete(s wiring.Settings, tls certs.Source) (wiring.Settings, error) {
	if tls.Certificate == nil || tls.Roots == nil {
		return s, errors.New("the node has no certificate: set TLS, for example with certs.FromFiles")
	}
	certificate, err := tls.Certificate()
	if err == nil {
		s.Name, s.ID, err = certs.NodeOfCertificate(certificate)
	}
	if err != nil {
		return s, fmt.Errorf(`the node's certificate can't be used: %w; make one with "rivven-node tls cert create"`, err)
	}
	s.NodeName, s.Peers = fmt.Sprint("node", s.ID), slices.Clone(s.Peers)
	for _, peer := range s.Peers {
		if _, err := actors.ParsePeerAddress(peer); err != nil {
			return s, fmt.Errorf("peer %w", err)
		}
	}
	host, port, err := actors.SplitAddress(s.Advertise)
	if err != nil || actors.UnspecifiedHost(host) {
		return s, fmt.Errorf("the address %.80q is not a host:port at which other nodes can reach this one", s.Advertise)
	}
	if host == "localhost" {
		host = "127.0.0.1"
	} else if net.ParseIP(host) == nil { // on its own machine, a name often stands for loopback
		host = "0.0.0.0"
	}
	s.Bind = cmp.Or(s.Bind, net.JoinHostPort(host, strconv.Itoa(int(port))))
	return s, nil
}

package swimactor

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/swimactor/swim"
)

// knownPeersMax is the number of seeds that the protocol accepts.
const knownPeersMax = 64

// Config describes this node and the seeds through which it joins. One Config, and the Props made from it, belong to one node.
type Config struct {
	// NodeID, DirectoryID and Generation identify the process. Peers compare them with its certificate and its Hello. None may be zero.
	NodeID      uint64
	DirectoryID actors.ID
	Generation  uint64

	// Name is a label for people; it need not be unique.
	Name string

	// ClusterID separates clusters: nodes with another cluster id are refused. An empty id matches only an empty one.
	ClusterID string

	// Address is the main address, host:port, that peers send to.
	Address string

	// BindAddr is where the gossip endpoint listens, host:port; the remote opens it. If empty, gossip uses the main endpoint.
	BindAddr string

	// GossipAddress is the address that peers dial for gossip. Default: the host of Address with the port of BindAddr.
	GossipAddress string

	// KnownPeers are the seeds, at most 64, each host:port or id@host:port with any address of the peer. This node's own
	// address may be among them. Each seed is retried until the node there is a member.
	KnownPeers []string

	// Tags are announced to the other members, at most 2 KiB. Some have a meaning, such as membership.TagZone.
	Tags map[string]string

	// MergeTags returns the tags that the member has after a membership.UpdateTags, and changes neither argument. If it
	// is nil, the given tags replace all others. A node sets it to protect its own tags.
	MergeTags func(current, given map[string]string) map[string]string

	// Protocol holds the parameters; its ClusterID and Authority are overwritten. If it is valid, it is used as it
	// is. Otherwise its zero fields take their values from swim.DefaultLAN(), with ProbeTimeout scaled to the period. But
	// if it has neither ProtocolPeriod nor SuspectTimeout, all its fields are ignored, and a warning names those that are set.
	Protocol swim.Config

	// Authority signs this node's record with the key of its certificate and verifies the records of others. Either all
	// nodes of a cluster have one, or none has: with nil, records are unsigned, and any authenticated peer can change what
	// this node knows about others.
	Authority swim.Authority

	// EventsPerSecondMax is the number of events that a subscriber receives per second. Beyond that it receives one
	// Snapshot at the end of the second instead. Zero means 1000.
	EventsPerSecondMax int
}

func checkAddress(what, address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("swim: %s %q is not host:port: %w", what, address, err)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("swim: %s %q has no port from 1 to 65535", what, address)
	}
	if host == "" && what != "bind address" {
		return fmt.Errorf("swim: %s %q has no host: peers have to know it", what, address)
	}
	return nil
}

// complete sets defaults and validates the configuration. The error contains all faults.
func (c Config) complete() (Config, error) {
	var errs []error
	if c.NodeID == 0 {
		errs = append(errs, errors.New("swim: node id is 0: ids start at 1"))
	}
	if c.DirectoryID.IsZero() {
		errs = append(errs, errors.New("swim: directory id is not set: it comes with the data directory"))
	}
	if c.Generation == 0 {
		errs = append(errs, errors.New("swim: generation is 0: it counts the starts of the process, from 1"))
	}
	errs = append(errs, checkAddress("address", c.Address))
	if c.BindAddr != "" {
		errs = append(errs, checkAddress("bind address", c.BindAddr))
	}
	if c.GossipAddress != "" {
		errs = append(errs, checkAddress("gossip address", c.GossipAddress))
	} else if host, _, err := net.SplitHostPort(c.Address); err == nil && c.BindAddr != "" {
		if _, port, err := net.SplitHostPort(c.BindAddr); err == nil {
			c.GossipAddress = net.JoinHostPort(host, port)
		}
	}
	if len(c.KnownPeers) > knownPeersMax {
		errs = append(errs, fmt.Errorf("swim: %d known peers: at most %d are allowed; a few are enough", len(c.KnownPeers), knownPeersMax))
	}
	for _, peer := range c.KnownPeers {
		if _, err := actors.ParsePeerAddress(peer); err != nil {
			errs = append(errs, fmt.Errorf("swim: known peer %w", err))
		}
	}
	c.Protocol, _ = completeProtocol(c.Protocol)
	c.Protocol.ClusterID, c.Protocol.Authority = c.ClusterID, c.Authority
	if c.EventsPerSecondMax == 0 {
		c.EventsPerSecondMax = 1000
	}
	if c.EventsPerSecondMax < 0 {
		errs = append(errs, fmt.Errorf("swim: EventsPerSecondMax is %d: allow at least 1", c.EventsPerSecondMax))
	}
	c.KnownPeers, c.Tags = slices.Clone(c.KnownPeers), maps.Clone(c.Tags)
	if c.Authority != nil {
		if _, _, err := c.Authority.Sign([]byte("trial")); err != nil {
			errs = append(errs, fmt.Errorf("swim: this node's record can't be signed: %w", err))
		}
	}
	errs = append(errs, c.Protocol.Validate())
	if rec := c.record(); c.NodeID != 0 && c.Address != "" {
		if err := rec.Validate(); err != nil {
			errs = append(errs, fmt.Errorf("swim: this node's record: %w", err))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return c, err
	}
	return c, nil
}

// record returns this node's initial record.
func (c Config) record() swim.Record {
	return swim.Record{
		ID: c.NodeID, DirectoryID: string(c.DirectoryID[:]), Name: c.Name, Generation: c.Generation,
		Address: c.Address, GossipAddress: c.GossipAddress, Tags: c.Tags,
	}
}

package wiring

import (
	"time"

	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// AnyPort, as the gossip port, selects any free port.
const AnyPort = -1

// Settings say who a node is and how it reaches others. They mean the same as in package config, which this package
// doesn't import, because that links a parser of YAML and the codecs of backups.
type Settings struct {
	ID                uint64
	Name, NodeName    string
	Bind, Advertise   string
	Peers, KnownPeers []string

	GossipPort  int           // 0: gossip uses the main port
	ProbePeriod time.Duration // of the membership
	BulkRate    int           // in KiB per second
	TCP         bool
	TCPPort     int                // 0: the number of the main port
	Resolver    transport.Resolver // nil: the system's
}

package config

import (
	"fmt"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors"
)

// maxPeers is the highest number of entries in a list of peers.
const maxPeers = 1024

// checkAdvertise checks the address that other nodes dial. Its port may be 0 only if the node listens on any free port.
func checkAdvertise(advertise, bind string) error {
	host, port, err := actors.SplitAddress(advertise)
	switch {
	case err != nil:
		return err
	case actors.UnspecifiedHost(host):
		return fmt.Errorf("%s names no host that another node could dial", shortQuote(advertise))
	case port == 0 && portOf(bind) != 0:
		return fmt.Errorf("%s has port 0, which no node can dial", shortQuote(advertise))
	}
	return nil
}

func checkListenAddress(address string) error {
	_, _, err := actors.SplitAddress(address)
	return err
}

func checkPeers(k *checker, key string, peers []string) {
	if len(peers) > maxPeers {
		k.fault(key, "has %d entries, at most %d are allowed", len(peers), maxPeers)
		return
	}
	addresses, ids := map[string]int{}, map[uint64]int{}
	for i, s := range peers {
		item := fmt.Sprintf("%s[%d]", key, i)
		p, err := actors.ParsePeerAddress(s)
		if err != nil {
			k.fault(item, "%v", err)
			continue
		}
		if first, ok := addresses[strings.ToLower(p.Address)]; ok {
			k.fault(item, "%q is in the list twice, at %d and %d", s, first, i)
			continue
		}
		addresses[strings.ToLower(p.Address)] = i
		if first, ok := ids[p.NodeID]; ok && p.NodeID != 0 {
			k.fault(item, "%q has the node id of %q: every node has its own", s, peers[first])
			continue
		}
		ids[p.NodeID] = i
	}
}

// portOf returns the port of an address, or 0 if the address is malformed.
func portOf(address string) uint16 {
	_, port, _ := actors.SplitAddress(address)
	return port
}

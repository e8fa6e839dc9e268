package joining

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
)

// A name may stand for several nodes, such as the name of a Kubernetes headless service. Then each of its addresses is a configured
// peer. A name with a node id (id@host:port) stands for that node alone.

// lookUpInterval is the time between two lookups of a name while the node is new.
const lookUpInterval = 2 * time.Second

// lookUpNames asks for the current addresses of the configured names.
func (b *bootstrap) lookUpNames(ctx actor.Context) {
	now := actors.EnvOf(ctx).Boot()
	for _, name := range b.view.namesToLookUp(now) {
		actors.Ask(ctx, b.cfg.Remote, &actors.Lookup{Address: name}, askTimeout, func(res any, err error) {
			answer, _ := res.(*actors.LookedUp)
			switch {
			case b.ready:
			case err != nil || answer == nil || answer.Err != nil:
				// The earlier addresses still count. Polling them reports what is wrong.
				b.log.Debug("name lookup failed, will retry", zap.String("name", name), zap.Error(err))
			default:
				for _, address := range b.view.setAddresses(name, answer.Addresses) {
					b.resolve(ctx, address)
				}
			}
		})
	}
}

// namesToLookUp returns the names whose last lookup is older than lookUpInterval, and marks them as looked up.
func (v *view) namesToLookUp(now time.Duration) []string {
	var out []string
	for _, name := range v.configured {
		if at, asked := v.lookedUp[name]; strings.Contains(name, "@") || asked && now-at < lookUpInterval {
			continue
		}
		v.lookedUp[name] = now
		out = append(out, name)
	}
	return out
}

// setAddresses stores the addresses of a name, and returns those that are new. With one address or none, the name itself is polled.
func (v *view) setAddresses(name string, addresses []string) []string {
	before := v.configuredAddresses()
	delete(v.addressesOf, name)
	if len(addresses) > 1 {
		v.addressesOf[name] = slices.Sorted(slices.Values(addresses))
		delete(v.contacts, name)
	}
	return slices.DeleteFunc(v.configuredAddresses(), func(a string) bool { return slices.Contains(before, a) })
}

// configuredAddresses returns the addresses to wait for: configured ones and those of names, sorted, without this node's own, at most
// maxPeers.
func (v *view) configuredAddresses() []string {
	var out []string
	for _, name := range v.configured {
		if several := v.addressesOf[name]; several != nil {
			out = append(out, several...)
		} else {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	out = slices.DeleteFunc(slices.Compact(out), func(a string) bool { return a == v.self.GetAddress() })
	return out[:min(len(out), maxPeers)]
}

// unreachableOfName describes each address of a name at which no node answers. It returns nil if all addresses of one family (IPv4 or
// IPv6) answer: a node with an address of each family answers at both, and one of the families may not be routed.
func (v *view) unreachableOfName(name string, now time.Duration) []string {
	wanted := v.configuredAddresses()
	var families [2][]string
	for _, address := range v.addressesOf[name] {
		if !slices.Contains(wanted, address) {
			continue
		}
		family := 0
		host, _, _ := net.SplitHostPort(address)
		if ip, err := netip.ParseAddr(host); err == nil && ip.Unmap().Is6() {
			family = 1
		}
		families[family] = append(families[family], address)
	}
	var out []string
	for _, family := range families {
		silent := v.describeUnreachable(family, now)
		if len(family) > 0 && len(silent) == 0 {
			return nil
		}
		out = append(out, silent...)
	}
	return out
}

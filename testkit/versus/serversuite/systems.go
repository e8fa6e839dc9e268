package serversuite

import "github.com/hupe1980/rivven-cluster/testkit/versus/runner"

const rivven, etcd, hashicorp, consul = "rivven", "etcd", "hashicorp", "consul"

var known = map[string]runner.System{
	rivven: {Name: rivven, Modules: []string{"github.com/hupe1980/rivven-cluster"},
		Settings: "rivven-node with its defaults: mutual TLS between the nodes, the admin API without TLS on loopback; node/client as the client"},
	etcd: {Name: etcd, Modules: []string{"go.etcd.io/etcd/server/v3"},
		Settings: "the server with its defaults and our heap floor, without TLS; clientv3 as the client, reads are linearizable"},
	hashicorp: {Name: hashicorp, Modules: []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb/v2"},
		Settings: "DefaultConfig, TCP without TLS, raft-boltdb/v2 and an empty state machine: a library, so there is no API to serve"},
	consul: {Name: consul, Settings: "three servers with their defaults, without TLS; the HTTP API, reads with ?consistent"},
}

func systems(names ...string) (out []runner.System) {
	for _, name := range names {
		out = append(out, known[name])
	}
	return out
}

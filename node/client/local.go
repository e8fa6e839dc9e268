package client

import (
	"net"
	"net/url"

	"github.com/hupe1980/rivven-cluster/node/internal/access/localsecret"
)

// localSecretFor returns the secret of a node without tokens that this user runs at an address, or "". If it returns
// one for localhost, it pins the address to the node's socket, since another user could listen on the other IP version.
func localSecretFor(target *url.URL) string {
	hosts := []string{target.Hostname()}
	if hosts[0] == "localhost" {
		hosts = []string{"127.0.0.1", "::1"}
	}
	for _, host := range hosts {
		address := net.JoinHostPort(host, target.Port())
		if secret := localsecret.For(address); secret != "" {
			target.Host = address
			return secret
		}
	}
	return ""
}

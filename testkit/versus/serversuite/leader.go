package serversuite

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// findLeader returns the leader's address for clients. A follower passes requests on, so at a distance the luck of
// the election would otherwise decide a round.
func findLeader(ctx context.Context, system string, addresses []string) (leader string, err error) {
	leads := map[string]func(context.Context, string) (bool, error){rivven: rivvenLeads, etcd: etcdLeads, consul: consulLeads}[system]
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	err = runner.Until(ctx, func() error {
		for _, leader = range addresses {
			if found, err := leads(ctx, leader); found || err != nil {
				return err
			}
		}
		return fmt.Errorf("%s has no leader", system)
	})
	return leader, err
}

func rivvenLeads(ctx context.Context, address string) (bool, error) {
	c, err := client.New(client.Config{Addresses: []string{address}})
	if err != nil {
		return false, err
	}
	self, err := c.Raft(ctx)
	if err != nil {
		return false, err
	}
	group, err := c.Group(actors.GroupMeta).Status(ctx)
	return err == nil && group.Leader == self.NodeID, err
}

func etcdLeads(ctx context.Context, address string) (bool, error) {
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{address}, DialTimeout: readyTimeout})
	if err != nil {
		return false, err
	}
	defer func() { _ = c.Close() }()
	status, err := c.Status(ctx, address)
	return err == nil && status.Leader == status.Header.MemberId, err
}

func consulLeads(ctx context.Context, address string) (bool, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/v1/agent/self", nil)
	if err != nil {
		return false, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false, err
	}
	defer func() { _ = response.Body.Close() }()
	var self struct{ Stats map[string]map[string]string }
	err = json.NewDecoder(response.Body).Decode(&self)
	return self.Stats["consul"]["leader"] == "true", err
}

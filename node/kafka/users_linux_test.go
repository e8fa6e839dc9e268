//go:build long

package kafka_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/access/localsecret"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/otheruser"
	"github.com/hupe1980/rivven-cluster/node/internal/start/devhost"
	"github.com/hupe1980/rivven-cluster/node/kafka"
)

func TestWithoutTokensOtherUsersAreRefused(t *testing.T) {
	dial := otheruser.Dialer(t, otheruser.Nobody)
	c := startNodes(t, 1, nil)
	own := c.dial(0)
	wantCode(t, "the own user's topic", own.createTopic("orders", 1), nil)

	socket, err := dial(c.ctx, "tcp", c.address(0))
	must(t, err)
	defer socket.Close()
	nobody, refused := wire{t, socket}, kerr.TopicAuthorizationFailed
	wantCode(t, "produce", nobody.produce("orders", 0, kafka.Batch(nil, "a")).ErrorCode, refused)
	wantCode(t, "fetch", nobody.fetch(fetchRequest("orders", 0))[0].ErrorCode, refused)
	wantCode(t, "commit", nobody.commit("billing", "orders", 1, ""), kerr.GroupAuthorizationFailed)
	wantCode(t, "delete", nobody.deleteTopic("orders"), refused)
	signIn := &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00\x00any")}
	wantCode(t, "any password", codeFor(signIn)(nobody), kerr.SaslAuthenticationFailed)
	wantCode(t, "the own user's password", codeFor(signIn)(own), nil)

	secrets, err := localsecret.Open(c.configs[0].DataDir)
	must(t, err)
	socket, err = dial(c.ctx, "tcp", c.address(0))
	must(t, err)
	defer socket.Close()
	trusted := wire{t, socket}
	signIn.SASLAuthBytes = []byte("\x00\x00" + secrets.Lasting)
	wantCode(t, "the local secret", codeFor(signIn)(trusted), nil)
	wantCode(t, "deleting with the local secret", trusted.deleteTopic("orders"), nil)
}

func TestDevServesKafkasClientsOfEveryUser(t *testing.T) {
	dial := otheruser.Dialer(t, otheruser.Nobody)
	c := newCluster(t, 1, nil).with(&devhost.Host{}).startAll()
	c.until("the other user is served", func() bool {
		socket, err := dial(c.ctx, "tcp", c.address(0))
		must(t, err)
		defer socket.Close()
		answer, err := exchange(wire{t, socket}, "test", &kmsg.DescribeClusterRequest{})
		if err == nil {
			wantCode(t, "the cluster", answer.(*kmsg.DescribeClusterResponse).ErrorCode, nil)
		}
		return err == nil
	})
}

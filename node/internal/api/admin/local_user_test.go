package admin_test

import (
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access/localsecret"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
)

// The system knows no socket for the clients of this server, as macOS 27 knows none of another process.
func TestTheOwnUserIsServedWhereTheSystemHidesIt(t *testing.T) {
	home := t.TempDir()
	for _, variable := range []string{"XDG_CONFIG_HOME", "HOME", "AppData"} {
		t.Setenv(variable, home)
	}
	secrets := must(localsecret.Open(t.TempDir()))(t)
	w := newWorld(t, func(c *admin.Config) { c.LocalSecrets = secrets })
	address := strings.TrimPrefix(serve(t, http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		r.RemoteAddr = admin.HiddenClient
		w.server.Handler().ServeHTTP(out, r)
	})), "http://")
	ask := func(address, token string) error {
		c := must(client.New(client.Config{Addresses: []string{address}, Token: token}))(t)
		defer c.Close()
		_, err := c.Blocked(t.Context())
		return err
	}
	for _, token := range []string{"", "a guess"} {
		if err := ask(address, token); !errors.Is(err, client.CodeUnauthorized) {
			t.Errorf("with %q: %v", token, err)
		}
	}
	if err := ask(address, secrets.Lasting); err != nil {
		t.Errorf("with the lasting secret: %v", err)
	}
	defer must(localsecret.Publish(address))(t)()
	_, port, _ := net.SplitHostPort(address)
	for _, typed := range []string{address, "localhost:" + port} {
		if err := ask(typed, ""); err != nil {
			t.Errorf("at %s: %v", typed, err)
		}
	}
}

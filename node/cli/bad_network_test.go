//go:build long

package cli_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/s3test"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Every second answer of the store breaks off, and in the middle of each command the store is down for a while.
func TestCommandsOutlastABadNetwork(t *testing.T) {
	await.Long(t)
	names := ringactor.Durable("name", func(_ *ringactor.Turn, state *wrapperspb.StringValue, _ proto.Message) (proto.Message, error) {
		state.Value = "Ada"
		return state, nil
	}, ringactor.Replicas(1))
	dir, shop := t.TempDir(), shoptest.Start(t)
	shop.DeployWithBackups(dir, names)
	shop.Until("the kind serves", func() bool {
		return ringactor.Transact(t.Context(), shop.Node, ringactor.On[*wrapperspb.StringValue](names, "first", wrapperspb.Bool(true))) == nil
	})
	point := nextPoint(t, shop)
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)

	var requests atomic.Int32
	from := s3test.Start(t, dir, func(w http.ResponseWriter, _ *http.Request, answer *httptest.ResponseRecorder) {
		if n := int(requests.Add(1)); n >= 5 && n < 12 {
			s3test.Refuse(w, http.StatusServiceUnavailable, "SlowDown")
		} else {
			s3test.Send(w, answer, answer.Body.Len()/(1+n%2))
		}
	})
	config := filepath.Join(t.TempDir(), "node.yaml")
	if err := os.WriteFile(config, fmt.Appendf(nil, "cluster: {node_id: 1, bind_address: '127.0.0.1:1', data_dir: '%s'}", t.TempDir()), 0o600); err != nil {
		t.Fatal(err)
	}
	exported, _, _ := run(t, "backup", "extract", dir, "--kind", "name", "--point", point)
	for want, args := range map[string][]string{
		"is intact":    {"backup", "verify", from},
		exported:       {"backup", "extract", from, "--kind", "name"},
		"new cluster":  {"backup", "restore", from, "--config", config},
		"no partition": {"repair", "plan", "--backup", from, "--server", shop.AdminAddress()},
	} {
		requests.Store(0)
		out, messages, exit := run(t, append(args, "--point", point)...)
		if exit != 0 || want == "" || !strings.Contains(out, want) || !strings.Contains(messages, "trying again") {
			t.Errorf("%v exits with %d, want 0 and %q:\n%s%s", args[:2], exit, want, out, messages)
		}
	}
}

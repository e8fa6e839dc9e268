package admin_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

func TestConfigOfTheFirstReleaseSuffices(t *testing.T) {
	system := live.NewSystem()
	nobody := system.NewLocalPID("nobody")
	server, err := admin.New(admin.Config{
		System: system.ActorSystem, Gather: prometheus.NewRegistry(),
		PIDs:   admin.PIDs{Meta: nobody, Swim: nobody, Ring: nobody, Remote: nobody},
		Self:   admin.Self{ID: 1, ClusterID: func() string { return "" }},
		Health: admin.Health{Live: func() error { return nil }, Ready: func() []client.Condition { return nil }},
		Store:  raftactor.NodeStorage{Writer: nobody, Reader: logstore.NewMemory(logstore.Identity{NodeID: 1}), Files: snapshots.NewMemory()},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Shutdown(t.Context())
	for path, want := range map[string]int{"/readyz": http.StatusOK, "/v1/ring/owner?key=a": http.StatusServiceUnavailable} {
		answer := httptest.NewRecorder()
		server.Handler().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "http://127.0.0.1"+path, nil))
		if answer.Code != want {
			t.Errorf("%s: got %d, want %d: %s", path, answer.Code, want, answer.Body)
		}
	}
}

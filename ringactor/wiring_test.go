package ringactor

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/limiter"
)

func TestEveryFieldReachesTheManager(t *testing.T) {
	cfg := Config{
		NodeID:        1,
		ClusterID:     "c",
		Meta:          &actor.PID{},
		Membership:    &actor.PID{},
		Members:       &actors.Members{},
		Draining:      &actors.Members{},
		Kinds:         []Kind{Durable[*emptypb.Empty]("cart", nil, RequestIDRetention(time.Hour), MaxActors(1)), Topics("*", nil, nil)},
		DataDir:       "data",
		CheckTags:     func(map[string]string) error { return nil },
		InitialVoters: 3,
		HasBackups:    true,
		LogDefaults:   map[string]string{"log.backup": "true"},
		Groups:        &actor.PID{},
		Router:        &actor.PID{},
	}
	cfg.Kinds[0].neededBy = []string{"other"}
	cfg.EnsureDefaults()
	got := cfg.forManager()
	replica := got.Kinds[0].Open(partition.Group{Kind: "cart"})
	for _, pair := range [][2]any{{cfg, *got}, {Kind{}, got.Kinds[0]}, {Replica{}, replica}} {
		from, to := reflect.TypeOf(pair[0]), reflect.ValueOf(pair[1])
		for field := range from.Fields() {
			_, passed := to.Type().FieldByNameFunc(func(name string) bool { return strings.EqualFold(name, field.Name) })
			// The manager doesn't need the first six, and has the last in Topics.
			// It gets the options of servers through Open and Faults, and the ledger among its kinds.
			isOption := slices.Contains([]string{"ordinary", "idRetention", "settings", "agent", "Ledger"}, field.Name)
			if !passed && !isOption && !slices.Contains([]string{"handler", "exposed", "decoder", "hasMethod", "describePlain", "isBareWorkflow", "replicas"}, field.Name) {
				t.Errorf("the manager lacks %v.%s", from, field.Name)
			}
		}
		for i := range to.NumField() {
			// These kinds have no limit, and a durable one doesn't retire.
			if to.Field(i).IsZero() && !slices.Contains([]string{"LimitFaults", "Retire", "Release"}, to.Type().Field(i).Name) {
				t.Errorf("%v.%s is not passed on", from, to.Type().Field(i).Name)
			}
		}
	}
}

func TestOnlyTheOrdinaryActorsOfAppsRetire(t *testing.T) {
	s := newNodeServers(&Config{})
	for name, want := range map[string]bool{"rooms": true, limiter.Kind: false} {
		r := s.ordinaryOpener(Kind{Name: name})(partition.Group{Kind: name})
		if got := r.Retire != nil; got != want {
			t.Errorf("kind %q retires: %t, want %t", name, got, want)
		}
	}
}

func TestKindWithoutOpenIsRefused(t *testing.T) {
	k := Machine("locks", nil)
	k.Open = nil
	if _, err := Props(Config{NodeID: 1, Kinds: []Kind{k}}); err == nil {
		t.Error("Props accepts it")
	}
}

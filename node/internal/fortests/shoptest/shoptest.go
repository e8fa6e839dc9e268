// Package shoptest runs a node with a durable kind whose keys get stuck on request, for the tests of
// the admin API, the commands and the console.
package shoptest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// The tokens of the node.
const (
	AdminToken   = "admin-s3cret"
	ViewerToken  = "viewer-s3cret"  // read-only
	SupportToken = "support-s3cret" // read-only, and reads states
	CallerToken  = "caller-s3cret"  // for the kind "letter"
	ClerkToken   = "clerk-s3cret"   // read-only, and reads the states of the kind "account"
	ServiceToken = "service-s3cret" // calls the kinds "letter" and "account", and reads their states
	WorkerToken  = "worker-s3cret"  // for the prefix "jobs/"
	WatcherToken = "watcher-s3cret" // read-only, for the prefix "jobs/"
)

// Fault is the error of all that fails. It tries to control terminals and pages.
const Fault = "the bank says <b>no</b>\x1b[2J\u202e"

const patience = time.Minute

// Shop is a node with the kinds order and copy, which have the same handler.
type Shop struct {
	*node.Node
	Admin *client.Client
	// Mended makes the steps "fail" and "refuse" succeed, and the activity.
	Mended atomic.Bool
	// AuditFile is the path of the audit stream.
	AuditFile string

	t        *testing.T
	order    ringactor.Kind
	charging []ringactor.ActivityOption
	config   node.Config
}

var (
	lines = ringactor.Items[uint64, *wrapperspb.StringValue]("lines")
	tags  = ringactor.Items[string, *wrapperspb.StringValue]("tags")
)

// handle does the step in a StringValue: "note TEXT", "send STEP" to the key stock, "soon STEP",
// "later STEP", "hourly STEP", "line TEXT", "tag NAME", "publish COUNT", "charge", "echo KEY" for ever
// with that key, "fail" or "refuse".
func (s *Shop) handle(t *ringactor.Turn, state *structpb.Struct, message proto.Message) (proto.Message, error) {
	text, _ := message.(*wrapperspb.StringValue)
	verb, rest, _ := strings.Cut(text.GetValue(), " ")
	switch {
	case verb == "note":
		state.Fields = map[string]*structpb.Value{"note": structpb.NewStringValue(rest), "cents": structpb.NewNumberValue(1250)}
	case verb == "send":
		t.Send("order", "stock", wrapperspb.String(rest))
	case verb == "echo":
		t.Send("order", rest, wrapperspb.String("echo "+t.Key()))
	case verb == "soon":
		t.After(0, wrapperspb.String(rest))
	case verb == "later":
		t.At(t.Time().Add(24*time.Hour), wrapperspb.String(rest))
	case verb == "hourly":
		t.Every("hourly", time.Hour, wrapperspb.String(rest))
	case verb == "line":
		lines.Put(t, uint64(lines.Len(t)+1), wrapperspb.String(rest))
	case verb == "tag":
		tags.Put(t, rest, nil)
	case verb == "publish":
		count, _ := strconv.Atoi(rest)
		for i := range count {
			t.Publish(wrapperspb.String("<b>event</b> " + strconv.Itoa(i+1)))
		}
	case verb == "charge":
		t.Run(wrapperspb.Int64(1250))
	case s.Mended.Load():
	case verb == "fail":
		return nil, errors.New(Fault)
	case verb == "refuse":
		return nil, ringactor.Refuse("sold_out", "%s", Fault)
	}
	return nil, nil
}

func (s *Shop) charge(context.Context, string, *wrapperspb.Int64Value) (*wrapperspb.StringValue, error) {
	if !s.Mended.Load() {
		return nil, errors.New(Fault)
	}
	return wrapperspb.String("note paid"), nil
}

// Kinds returns order and copy. Both have an index of the short notes.
func (s *Shop) Kinds(replicas uint32) []ringactor.Kind {
	kind := func(name string, partitions uint32) ringactor.Kind {
		k := ringactor.Durable(name, s.handle, ringactor.Partitions(partitions), ringactor.Replicas(replicas), ringactor.Activity(s.charge, s.charging...),
			ringactor.History(20, time.Hour))
		ringactor.Index(k, "note", func(state *structpb.Struct) ringactor.Tuple {
			if note, ok := state.GetFields()["note"]; ok && len(note.GetStringValue()) < 100 {
				return ringactor.Values(note.GetStringValue(), state.GetFields()["cents"].GetNumberValue())
			}
			return nil
		})
		return k
	}
	return []ringactor.Kind{kind("order", 3), kind("copy", 2)}
}

// Start returns a shop whose kinds answer. It stops with the test.
func Start(t *testing.T) *Shop {
	t.Helper()
	return StartWithBudget(t, config.Budget{})
}

// StartWithBudget is [Start] for a node with these budgets.
func StartWithBudget(t *testing.T, budget config.Budget) *Shop {
	t.Helper()
	return start(t, budget, nil)
}

// StartWithKind is [Start] with further kinds, which may not answer yet.
func StartWithKind(t *testing.T, kinds ...ringactor.Kind) *Shop {
	t.Helper()
	return start(t, config.Budget{}, kinds)
}

// StartWithLimit is [Start] with the activity under a limit, which operators can see already.
func StartWithLimit(t *testing.T, limit ringactor.ClusterLimit) *Shop {
	t.Helper()
	s := start(t, config.Budget{}, nil, ringactor.Under(limit))
	s.Until("the limit is declared", func() bool {
		list, err := s.Admin.Limits(t.Context())
		return err == nil && len(list.Limits) == 1 && list.Limits[0].Declared != client.LimitValues{}
	})
	return s
}

func start(t *testing.T, budget config.Budget, others []ringactor.Kind, charging ...ringactor.ActivityOption) *Shop {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	write := func(name string, content []byte) string {
		must(os.WriteFile(filepath.Join(dir, name), content, 0o600))
		return filepath.Join(dir, name)
	}
	ca, err := certs.NewCA("rivven", time.Now(), 0)
	must(err)
	certificate, err := ca.IssueNode(1, time.Now(), 0, "127.0.0.1")
	must(err)
	cert, key, err := certs.EncodeNode(certificate)
	must(err)
	s := &Shop{t: t, charging: charging, AuditFile: filepath.Join(dir, "audit")}
	tokens := "admin alice " + AdminToken + "\nread-only grafana " + ViewerToken + "\nread-only+states support " + SupportToken + "\n"
	tokens += "keys:jobs/ worker " + WorkerToken + "\nread-only+keys:jobs/ watcher " + WatcherToken + "\ncaller:letter app " + CallerToken + "\n"
	tokens += "read-only+states:account clerk " + ClerkToken + "\ncaller+states:letter,account service " + ServiceToken + "\n"
	s.config = node.Config{
		ID: 1, NodeName: "node1", Bind: "127.0.0.1:0", DataDir: filepath.Join(dir, "data"), Gossip: config.Gossip{BindPort: config.AnyPort},
		TLS:   config.TLSFiles(write("ca.pem", ca.CertificatePEM()), write("node.pem", cert), write("node.key", key)),
		Admin: config.Admin{Bind: "127.0.0.1:0", TokenFile: write("tokens", []byte(tokens)), AuditFile: s.AuditFile},

		Budget: budget,
	}
	s.run(others)
	return s
}

// Deploy restarts the node with these kinds beside order and copy. Its addresses change.
func (s *Shop) Deploy(others ...ringactor.Kind) {
	s.t.Helper()
	if err := s.Shutdown(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	s.run(others)
}

func (s *Shop) run(others []ringactor.Kind) {
	t, kinds := s.t, append(s.Kinds(1), others...)
	t.Helper()
	n, err := node.Start(t.Context(), live.NewSystem().ActorSystem, s.config, node.WithKinds(kinds...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Shutdown(context.Background()) })
	s.Node, s.order = n, kinds[0]
	if s.Admin, err = client.New(client.Config{Addresses: []string{s.AdminURL()}, Token: AdminToken, TLS: s.adminTLS()}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Admin.Close)
	s.Until("the kinds answer", func() bool {
		_, order := s.Admin.Durable("order").Keys(t.Context(), client.ListOptions{})
		_, other := s.Admin.Durable("copy").Keys(t.Context(), client.ListOptions{})
		return order == nil && other == nil
	})
}

// Do sends steps to a key of the kind order.
func (s *Shop) Do(key string, steps ...string) {
	s.t.Helper()
	for _, step := range steps {
		var err error
		s.Until("the feature level is known", func() bool {
			ctx, cancel := context.WithTimeout(s.t.Context(), patience)
			defer cancel()
			_, err = ringactor.Request[proto.Message](ctx, s.Node, s.order, key, wrapperspb.String(step))
			return !errors.Is(err, ringactor.ErrUnavailable)
		})
		if err != nil {
			s.t.Fatalf("%.50s: %v", step, err)
		}
	}
}

// Lease returns a lease of the admin that lasts for the test.
func (s *Shop) Lease(name string) (lease *coord.Lease) {
	s.t.Helper()
	var err error
	s.Until("the feature level is known", func() bool {
		lease, err = s.Admin.Coordination().Lease(s.t.Context(), time.Hour, name)
		return !errors.Is(err, coord.ErrUnsupported)
	})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = lease.Close(context.Background()) })
	return lease
}

// Stuck waits until so many messages, activities and reminders of the kind order are stuck, and
// returns them.
func (s *Shop) Stuck(count int) (stuck []client.Pending) {
	s.t.Helper()
	s.Until("they are stuck", func() bool {
		page, err := s.Admin.Durable("order").Pending(s.t.Context(), client.PendingOptions{Stuck: true})
		if err == nil {
			stuck = page.Pending
		}
		return err == nil && len(stuck) == count
	})
	return stuck
}

// Until asks again and again, for what no event announces.
func (s *Shop) Until(what string, holds func() bool) {
	s.t.Helper()
	for limit := time.After(patience); !holds(); {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-limit:
			s.t.Fatalf("after %v it is not true that %s", patience, what)
		}
	}
}

// DeployWithBackups is [Shop.Deploy] for a node that writes a restore point to a directory every second.
func (s *Shop) DeployWithBackups(dir string, kinds ...ringactor.Kind) {
	s.t.Helper()
	s.config.Backup = config.Backup{To: dir, Every: time.Second}
	s.Deploy(kinds...)
}

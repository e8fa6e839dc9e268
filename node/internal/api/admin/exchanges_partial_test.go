//go:build long

package admin_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/records"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/node/internal/repair"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// failsAs sends a request that must end with an unknown outcome.
type failsAs func(operation, base, path, body string)

// exchangePartialWrites lets writes fail after some of their steps have taken effect.
func exchangePartialWrites(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	unknown := func(operation, base, path, body string) {
		t.Helper()
		method, _, _ := strings.Cut(operation, " ")
		judge(operation, base, request{method: method, path: path, body: body, header: bearer(shoptest.AdminToken)}, 504, client.CodeUnknownOutcome)
	}
	interruptRepairs(t, unknown)
	interruptLogs(t, unknown)
	interruptGroupsAndKinds(t, unknown)
}

func interruptRepairs(t *testing.T, unknown failsAs) {
	w, twin := newWorld(t), newWorld(t) // the real actor makes the plans in the twin
	repairs := repair.Config{Self: raftactor.Peer{NodeID: 1, Replica: 10}, Store: twin.cfg.Store, Meta: twin.cfg.PIDs.Meta}
	planner := must(twin.system.Root.SpawnNamed(repair.Props(repairs), repair.Name))(t)
	must(w.system.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *repair.MakePlan:
			res, _ := live.Ask(t.Context(), twin.system, planner, m)
			if plan, ok := res.(*repair.Plan); ok && !m.Reserve {
				plan.SetAside = []repair.Holder{{Node: 1}}
			}
			ctx.Respond(res)
		case *repair.Apply, *repair.DeleteSetAside:
			ctx.Respond(&repair.Done{Error: "the disk has failed"})
		}
	}), repair.Name))(t)
	unknown("POST /v1/repair", w.url, "/v1/repair?confirm_stopped&lost=2&lost=3", "")
	unknown("DELETE /v1/repair/set-aside", w.url, "/v1/repair/set-aside?lost=2&lost=3", "")
}

// logsWithoutSecond takes no records in partition 1.
type logsWithoutSecond struct{ records.Logs }

func (l logsWithoutSecond) AppendRecords(ctx context.Context, name string, number uint32, stamp *topiclog.Stamp,
	all ...topiclog.Record) (topiclog.Cursor, error) {
	if number == 1 {
		return topiclog.Cursor{}, partition.ErrUnavailable
	}
	return l.Logs.AppendRecords(ctx, name, number, stamp, all...)
}

// untrimmable is a storage whose logs fail to remove their first batches.
type untrimmable struct{ storage.Storage }

func (s untrimmable) Open(ctx context.Context, host topic.Host, key topic.Key, newID topic.ID) (storage.Log, error) {
	log, err := s.Storage.Open(ctx, host, key, newID)
	return untrimmableLog{log}, err
}

type untrimmableLog struct{ storage.Log }

func (untrimmableLog) TruncateStart(context.Context, topic.Position) error {
	return errors.New("the disk has failed")
}

func interruptLogs(t *testing.T, unknown failsAs) {
	logs := *admin.LogsOf
	*admin.LogsOf = func(c *topiclog.Client) records.Logs { return logsWithoutSecond{logs(c)} }
	defer func() { *admin.LogsOf = logs }()
	shop := shoptest.StartWithKind(t, topiclog.Topics("orders", untrimmable{topiclog.Files("events")}))
	base := "http://" + shop.AdminAddress()
	orders := must(shop.Admin.CreateTopic(t.Context(), client.CreateTopic{Name: "orders", Partitions: 2, ReplicationFactor: 1}))(t)
	for number := range uint32(2) {
		must(topiclog.NewClient(shop.Node).Append(t.Context(), "orders", number, []byte("tea")))(t)
	}
	const both = `{"records":[{"value":"a","partition":0},{"value":"b","partition":1}]}`
	unknown("POST /v1/topics/{name}/records", base, "/v1/topics/orders/records", both)
	unknown("POST /v1/topics/{name}/partitions/{partition}/trim", base, "/v1/topics/orders/partitions/0/trim", `{"all":true}`)

	unreadable := archive.Record{Key: archive.IndexKey(orders.ID, 1), Value: []byte(`{}`)}
	must(0, topiclog.ArchivesOf(shop.System()).Write(t.Context(), archive.Write{Record: unreadable}))(t)
	unknown("POST /v1/topics/{name}/partitions/{partition}/accept-loss", base, "/v1/topics/orders/partitions/1/accept-loss", "")
}

func interruptGroupsAndKinds(t *testing.T, unknown failsAs) {
	shop := shoptest.StartWithQueues(t)
	base := "http://" + shop.AdminAddress()
	must(shop.Admin.Durable("rivven-kafka-shares").PauseKey(t.Context(), "packing/orders/0"))(t)
	unknown("POST /v1/kafka-groups/{group}/reset", base, "/v1/kafka-groups/packing/reset", `{"to":{"end":true}}`)
	unknown("DELETE /v1/kafka-groups/{group}", base, "/v1/kafka-groups/packing", "")

	// The server can't tell from this answer whether other partitions have taken the change.
	base = newKindThatAnswers(t, shop, "order", &partition.Failed{Code: partition.CodeUnavailable})
	unknown("POST /v1/kinds/{name}/pause", base, "/v1/kinds/order/pause?all", "")
	unknown("POST /v1/kinds/{name}/purge", base, "/v1/kinds/order/purge?key=idle", "")
	unknown("POST /v1/kinds/{name}/indexes/{index}/rebuild", base, "/v1/kinds/order/indexes/note/rebuild", "")
}

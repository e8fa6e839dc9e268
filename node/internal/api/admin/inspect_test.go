//go:build long

package admin_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// inspections has a request for each route that looks into a kind.
var inspections = []struct{ operation, path, body string }{
	{"GET stats", "stats", ""},
	{"GET hot-keys", "hot-keys", ""},
	{"GET keys", "keys", ""},
	{"GET keys/{key}", "keys/o%2F1", ""},
	{"GET pending", "pending?limit=2", ""},
	{"GET keys/{key}/items/{collection}", "keys/o%2F1/items/lines", ""},
	{"GET export", "export", ""},
	{"GET indexes", "indexes", ""},
	{"GET indexes/{index}/entries", "indexes/note/entries?equal=x&at_least=1&descending&limit=1", ""},
	{"GET indexes/{index}/count", "indexes/note/count?starts_with=x", ""},
	{"GET indexes/{index}/verify", "indexes/note/verify", ""},
	{"POST indexes/{index}/rebuild", "indexes/note/rebuild", ""},
	{"GET locks", "locks?in_doubt&limit=1", ""},
	{"POST pause", "pause?key=idle", ""},
	{"GET pauses", "pauses", ""},
	{"GET keys/{key}/history", "keys/o%2F1/history?limit=3", ""},
	{"GET keys/{key}/published", "keys/o%2F1/published?limit=3", ""},
	{"POST purge", "purge?key=idle", ""},
	{"POST erase/{key}", "erase/idle", ""},
	{"POST resume", "resume?key=idle", ""},
	{"POST pending/retry", "pending/retry?all", ""},
	{"POST pending/drop", "pending/drop?place=dead_letters", ""},
	{"DELETE keys/{key}", "keys/o%2F1", ""},
	{"POST import", "import", `{"key":"new","state":{"value":{"a":1}}}`},
}

// uniqueInspections are for the kind of [namedKind].
var uniqueInspections = []struct{ operation, path, body string }{
	{"GET uniques/{index}/owner", "uniques/name/owner?value=ann", ""},
	{"GET uniques/{index}/duplicates", "uniques/name/duplicates?limit=1", ""},
	{"GET uniques/{index}/verify", "uniques/name/verify?after=k", ""},
	{"POST uniques/{index}/rebuild", "uniques/name/rebuild?after=k", ""},
	{"DELETE uniques/{index}", "uniques/name", ""},
	{"POST locks/commit", "locks/commit?key=u1&transaction=00", ""},
	{"POST locks/abort", "locks/abort?key=u1&transaction=00", ""},
}

func namedKind(unique bool) ringactor.Kind {
	kind := ringactor.Define[string]("user", ringactor.Replicas(1))
	ringactor.Handle(kind, "Get", func(_ *ringactor.Turn, name *string, _ struct{}) (string, error) { return *name, nil }).Expose()
	if unique {
		ringactor.Unique(kind, "name", func(name *string) string { return *name })
	}
	return kind.Kind
}

// exchangeUniques ends with a rollback of the shop. The tests of the commands have real transactions in doubt.
func exchangeUniques(t *testing.T, shop *shoptest.Shop, ask func(base, operation, kind, path, body string, want int, code client.Code)) {
	shop.Until("a value is claimed", func() bool {
		_, err := shop.Admin.Durable("user").Import(t.Context(), strings.NewReader(`{"key":"u1","state":{"value":"ann"}}`), client.ImportOptions{Existing: "overwrite"})
		return err == nil
	})
	base, unknown := "http://"+shop.AdminAddress(), &partition.Failed{Code: partition.CodeUnknownOutcome}
	willing, silent := newKindThatAnswers(t, shop, "user", &emptypb.Empty{}), newKindThatAnswers(t, shop, "user", unknown)
	for _, c := range uniqueInspections {
		ask(base, c.operation, "nil", c.path, "", 404, client.CodeNotFound)
		switch {
		case strings.Contains(c.operation, "locks"):
			ask(base, c.operation, "user", c.path, "", 404, client.CodeNotFound)
			ask(base, c.operation, "user", strings.TrimSuffix(c.path, "00"), "", 400, client.CodeInvalid)
			ask(willing, c.operation, "user", c.path, "", 204, "")
			ask(silent, c.operation, "user", c.path, "", 504, client.CodeUnknownOutcome)
		case strings.HasPrefix(c.operation, "DELETE"):
			ask(base, c.operation, "user", c.path, "", 409, client.CodeRefused)
		default:
			ask(base, c.operation, "user", c.path, "", 200, "")
			ask(base, c.operation, "order", c.path, "", 404, client.CodeNotFound)
		}
	}
	ask(base, "GET indexes", "user", "indexes", "", 200, "")
	ask(base, "GET uniques/{index}/owner", "user", "uniques/name/owner?value=%ff", "", 400, client.CodeInvalid)
	ask(base, "GET uniques/{index}/verify", "user", "uniques/name/verify?after=k_w", "", 400, client.CodeInvalid)
	ask(silent, "POST uniques/{index}/rebuild", "user", "uniques/name/rebuild?after=k", "", 504, client.CodeUnknownOutcome)
	other := ringactor.Define[string]("other", ringactor.Replicas(1), ringactor.RemovedUnique("name")) // so the hidden kind still runs
	shop.Deploy(namedKind(false), other.Kind)
	shop.Until("the index is missing", func() bool {
		all, err := shop.Admin.Durable("user").Indexes(t.Context())
		_, hidden := shop.Admin.Durable("rivven-unique").Indexes(t.Context())
		return err == nil && hidden == nil && all.Uniques[0].State == client.IndexMissing
	})
	ask(newKindThatAnswers(t, shop, "user", unknown), "DELETE uniques/{index}", "user", "uniques/name", "", 504, client.CodeUnknownOutcome)
	ask("http://"+shop.AdminAddress(), "DELETE uniques/{index}", "user", "uniques/name", "", 204, "")
}

func exchangeActors(t *testing.T, shop *shoptest.Shop, ask func(base, operation, kind, path, body string, want int, code client.Code)) {
	base := "http://" + shop.AdminAddress()
	shop.Enter("lobby")
	for path, forViewers := range map[string]int{"actors/stats": 200, "actors/keys": 403} {
		ask(base, "GET "+path, "room", path, "", 200, "")
		ask(base, "GET "+path, "nil", path, "", 404, client.CodeNotFound)
		ask(base, "GET "+path, "order", path, "", 400, client.CodeInvalid)
		res, body := request{method: "GET", path: "/v1/kinds/room/" + path, header: bearer(shoptest.ViewerToken)}.do(t, base)
		if res.StatusCode != forViewers || strings.Contains(body, "lobby") {
			t.Errorf("%s gives a viewer the status %d: %s", path, res.StatusCode, body)
		}
	}
	for _, query := range []string{"key=", "key=%ff", "prefix=%ff", "limit=x"} {
		ask(base, "GET actors/keys", "room", "actors/keys?"+query, "", 400, client.CodeInvalid)
	}
}

func exchangeTransaction(t *testing.T, shop *shoptest.Shop, judge func(operation, base string, r request, want int, code client.Code)) {
	steps := []client.Step{{Kind: "user", Key: "u2", Message: "Get"}, {Kind: "user", Key: "u1", Message: "Get"}}
	results, err := shop.Admin.Transact(t.Context(), client.Transaction{Steps: steps, RequestID: "t-1", Wait: time.Minute})
	if got := fmt.Sprintf("%s", results); err != nil || got != `["" "ann"]` {
		t.Errorf("got %s, %v", got, err)
	}
	body := `{"steps":[{"kind":"user","key":"u1","message":"Get","body":{}}]}`
	judge(postTransaction, "http://"+shop.AdminAddress(), request{method: "POST", path: "/v1/transactions", body: body, header: bearer(shoptest.AdminToken)}, 200, "")
	scan := relayed("user", "states", `"scan":{}`)
	scan.header = bearer(shoptest.AdminToken)
	judge(postRelayed+"states", "http://"+shop.AdminAddress(), scan, 200, "")
	shop.Until("the audit stream names the steps", func() bool {
		audit, _ := os.ReadFile(shop.AuditFile)
		return strings.Contains(string(audit), `\"user\" \"u2\" \"Get\", \"user\" \"u1\" \"Get\"`)
	})
}

// exchangeWithShop provokes the documented answers of these routes. It also runs the other tests
// that need a real node, which takes seconds to start.
func exchangeWithShop(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	shop := shoptest.StartWithKind(t, namedKind(true), shoptest.Rooms)
	t.Run("permissions", func(t *testing.T) { testInspectionNeedsPermissions(t, shop) })
	t.Run("pages", func(t *testing.T) { testKeysAndPendingInPages(t, shop) })
	t.Run("ids", func(t *testing.T) { testIDsOfEarlierVersions(t, shop) })
	t.Run("items", func(t *testing.T) { testItemsInPages(t, shop) })
	t.Run("events", func(t *testing.T) { testEventsInPages(t, shop) })
	t.Run("export", func(t *testing.T) { testExportRoundTrips(t, shop) })
	t.Run("keys without a state", func(t *testing.T) { testExportHasKeysWithoutAState(t, shop) })
	t.Run("import", func(t *testing.T) { testImportSaysHowFarItGot(t, shop) })

	shop.Do("o/1", "note x", "line l", "publish 1", "charge", "hourly x", "send refuse", "send fail", "send note y")
	shop.Stuck(4)
	ask := func(base, operation, kind, path, body string, want int, code client.Code) {
		t.Helper()
		method, pattern, _ := strings.Cut(operation, " ")
		r := request{method: method, path: "/v1/kinds/" + kind + "/" + path, body: body, header: bearer(shoptest.AdminToken)}
		judge(method+" /v1/kinds/{name}/"+pattern, base, r, want, code)
	}
	base, silent := "http://"+shop.AdminAddress(), newKindThatAnswers(t, shop, "order", &partition.Failed{Code: partition.CodeUnknownOutcome})
	for _, c := range inspections {
		want := 200
		if strings.HasPrefix(c.operation, "DELETE") || strings.HasSuffix(c.operation, "/rebuild") {
			want = 204
		}
		ask(base, c.operation, "order", c.path, c.body, want, "")
		ask(base, c.operation, "nil", c.path, c.body, 404, client.CodeNotFound)
		if !strings.HasPrefix(c.operation, "GET") {
			ask(silent, c.operation, "order", c.path, strings.Replace(c.body, "new", "lost", 1), 504, client.CodeUnknownOutcome)
		}
	}
	for _, query := range []string{"", "?key=", "?all&key=a", "?id=1-1&place=inbox", "?id=x", "?id=9-1", "?place=nowhere", "?all&after=%21"} {
		ask(base, "POST pending/drop", "order", "pending/drop"+query, "", 400, client.CodeInvalid)
	}
	for _, query := range []string{"", "?key=", "?all&key=a", "?all=false", "?all&key=", "?key=%ff"} {
		ask(base, "POST pause", "order", "pause"+query, "", 400, client.CodeInvalid)
		ask(base, "POST purge", "order", "purge"+query, "", 400, client.CodeInvalid)
	}
	for _, query := range []string{"equal=%22x", "equal=n&above=1&below=z", "after=x", "descending=maybe", "starts_with=a&starts_with=b", "equal=1e999"} {
		ask(base, "GET indexes/{index}/entries", "order", "indexes/note/entries?"+query, "", 400, client.CodeInvalid)
	}
	ask(base, "GET indexes/{index}/verify", "order", "indexes/note/verify?after=%21", "", 400, client.CodeInvalid)
	ask(base, "POST purge", "order", "purge?all&after=CAE", "", 400, client.CodeInvalid)
	ask(base, "POST erase/{key}", "order", "erase/idle?after=x", "", 400, client.CodeInvalid)
	ask(newKindThatAnswers(t, shop, "order", &partition.Failed{Code: partition.CodeRefused}), "POST erase/{key}", "order", "erase/idle", "", 409, client.CodeRefused)
	line := inspections[len(inspections)-1].body
	ask(base, "POST import", "order", "import", line, 409, client.CodeAlreadyExists)
	ask(base, "POST import", "order", "import", `{"key":"big","state":{"value":{"a":"`+strings.Repeat("x", 1<<20)+`"}}}`, 413, client.CodeTooLarge)
	full := newKindThatAnswers(t, shop, "order", &partition.Failed{Code: partition.CodeBusy, Reason: consensus.ReasonOverBudget})
	ask(full, "POST import", "order", "import?existing=overwrite", line, 422, client.CodeLimitExceeded)
	exchangeActors(t, shop, ask)
	shop.Mended.Store(true) // or the node waits for its activities
	exchangeUniques(t, shop, ask)
	exchangeTransaction(t, shop, judge)
}

// newKindThatAnswers returns the URL of a server that reads from the shop, and gives one answer to all changes.
func newKindThatAnswers(t *testing.T, shop *shoptest.Shop, kind string, answer proto.Message) string {
	system := live.NewSystem().ActorSystem
	t.Cleanup(system.Shutdown)
	system.ProcessRegistry.RegisterAddressResolver(func(pid *actor.PID) (actor.Process, bool) {
		if !strings.HasPrefix(pid.Address, actors.KindAddressPrefix) {
			return nil, false
		}
		return system.ProcessRegistry.GetLocal("proxy")
	})
	_, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		if ctx.Sender() == nil {
			return
		}
		field := reflect.ValueOf(ctx.Message()).Elem().FieldByName("Request") // its type is internal
		request := ctx.Message()
		if field.IsValid() {
			request = field.Interface()
		}
		name := fmt.Sprintf("%T", request)
		lines, isImport := request.(interface {
			GetCheck() bool
			GetThenStore() bool
		})
		reads := request == nil || strings.HasSuffix(name, ".ListUniques") || strings.HasSuffix(name, ".ReadKeys")
		if !reads && (!isImport || !lines.GetCheck() || lines.GetThenStore()) {
			ctx.Respond(answer)
			return
		}
		read, _ := live.Ask(t.Context(), shop.System(), ringactor.Kind{Name: kind}.PID(""), ctx.Message())
		ctx.Respond(read)
	}), "proxy")
	if err != nil {
		t.Fatal(err)
	}
	cfg := newWorld(t).cfg
	cfg.System = system
	server, err := admin.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return serve(t, server.Handler())
}

func testInspectionNeedsPermissions(t *testing.T, shop *shoptest.Shop) {
	for _, c := range slices.Concat(inspections, uniqueInspections) {
		method, _, _ := strings.Cut(c.operation, " ")
		for token, want := range map[string]bool{shoptest.ViewerToken: c.path == "stats" || c.path == "indexes", shoptest.SupportToken: method == "GET"} {
			res, body := request{method: method, path: "/v1/kinds/order/" + c.path, body: c.body, header: bearer(token)}.do(t, "http://"+shop.AdminAddress())
			if allowed := res.StatusCode != 403; allowed != want {
				t.Errorf("%s with %s: status %d: %s", c.operation, token, res.StatusCode, body)
			}
		}
	}
	shop.Until("the audit stream names who has asked for which key", func() bool {
		audit, _ := os.ReadFile(shop.AuditFile)
		return slices.ContainsFunc(strings.Split(string(audit), "\n"), func(line string) bool {
			return strings.Contains(line, `"support"`) && strings.Contains(line, "/v1/kinds/order/keys/o%2F1")
		})
	})
}

// The key has more events than a partition sends at once.
func testEventsInPages(t *testing.T, shop *shoptest.Shop) {
	shop.Do("loud", "publish 300", "publish 300")
	next := 600
	for before, more := uint64(0), true; more; {
		_, body := request{method: "GET", path: fmt.Sprint("/v1/kinds/order/keys/loud/published?limit=250&before=", before), header: bearer(shoptest.SupportToken)}.do(t, "http://"+shop.AdminAddress())
		var page struct {
			Events []struct {
				Sequence uint64
				Message  client.Payload
			}
			More bool
		}
		if err := json.Unmarshal([]byte(body), &page); err != nil || len(page.Events) != min(next, 250) {
			t.Fatalf("with %d events left: %v: %.300s", next, err, body)
		}
		for _, e := range page.Events {
			if want := fmt.Sprintf(`"<b>event</b> %d"`, (next-1)%300+1); string(e.Message.Value) != want {
				t.Fatalf("got %s, want %s", e.Message.Value, want)
			}
			next, before = next-1, e.Sequence
		}
		more = page.More
	}
	if next != 0 {
		t.Errorf("the oldest %d events are missing", next)
	}
}

func testKeysAndPendingInPages(t *testing.T, shop *shoptest.Shop) {
	kind, want := shop.Admin.Durable("order"), []string{"p/.", "p/..", "p//", "p/?#%", "p/\u202e"}
	var lines strings.Builder
	for i := range 150 {
		want = append(want, fmt.Sprintf("p/%03d", i))
	}
	for _, key := range want {
		name, _ := json.Marshal(key)
		fmt.Fprintf(&lines, `{"key":%s,"reminders":[{"due":"2999-01-01T00:00:00Z","message":{"type":"google.protobuf.Empty","value":{}}}]}`+"\n", name)
	}
	if _, err := kind.Import(t.Context(), strings.NewReader(lines.String()), client.ImportOptions{}); err != nil {
		t.Fatal(err)
	}
	slices.Sort(want)
	var keys, owners []string
	for page := (&client.Keys{More: true}); page.More; {
		var err error
		if page, err = kind.Keys(t.Context(), client.ListOptions{Prefix: "p/", After: slices.Max(append(keys[:len(keys):len(keys)], "")), Limit: 40}); err != nil || len(page.Keys) > 40 {
			t.Fatal(page, err)
		}
		for _, k := range page.Keys {
			keys = append(keys, k.Key)
		}
	}
	for o := (client.PendingOptions{Limit: 7}); ; {
		page, err := kind.Pending(t.Context(), o)
		if err != nil || len(page.Pending) > 7 {
			t.Fatal(page, err)
		}
		for _, it := range page.Pending {
			owners = append(owners, it.Key)
		}
		if o.After = page.Next; o.After == "" {
			break
		}
	}
	if slices.Sort(owners); !slices.Equal(keys, want) || !slices.Equal(owners, want) {
		t.Errorf("keys %q\nowners of the reminders %q", keys, owners)
	}
	for _, key := range want[:3] {
		if err := kind.DeleteKey(t.Context(), key); err != nil {
			t.Error(err)
		}
		if _, err := kind.Key(t.Context(), key); !errors.Is(err, client.CodeNotFound) {
			t.Errorf("%q after its deletion: %v", key, err)
		}
	}
}

func testItemsInPages(t *testing.T, shop *shoptest.Shop) {
	kind, want := shop.Admin.Durable("order"), []string{"0", "9", "10", "256", "18446744073709551615"}
	store := func(items string) error {
		line := `{"key":"only/items","collections":[{"name":"lines","type":"google.protobuf.StringValue","numbered":true,"items":[` + items + `]}]}`
		_, err := kind.Import(t.Context(), strings.NewReader(line), client.ImportOptions{})
		return err
	}
	for items, part := range map[string]string{
		`{"name":"-1","value":""}`:                         "numbered",
		`{"name":"1","value":""},{"name":"01","value":""}`: "occurs twice",
		`{"name":"1","value":7}`:                           `item "1" can't be read as google.protobuf.StringValue`,
	} {
		if err := store(items); !errors.Is(err, client.CodeInvalid) || !strings.Contains(err.Error(), part) {
			t.Errorf("%s: got %v, want %q", items, err, part)
		}
	}
	if err := store(`{"name":"` + strings.Join(want, `","value":"v"},{"name":"`) + `","value":"v"}`); err != nil {
		t.Fatal(err)
	}
	var names []string
	for o := (client.ItemOptions{Limit: 2}); ; o.After = names[len(names)-1] {
		page, err := kind.Items(t.Context(), "only/items", "lines", o)
		if err != nil || len(page.Items) > 2 || page.Collection.Count != 5 {
			t.Fatal(page, err)
		}
		for _, it := range page.Items {
			names = append(names, it.Name)
		}
		if !page.More {
			break
		}
	}
	keys, err := kind.Keys(t.Context(), client.ListOptions{Prefix: "only/"})
	if err != nil || !slices.Equal(names, want) || !slices.Equal(keys.Keys, []client.KeySize{{Key: "only/items", Items: 5}}) {
		t.Errorf("the items %q of %v: %v", names, keys, err)
	}
	if _, err := kind.Items(t.Context(), "only/items", "lines", client.ItemOptions{After: "x"}); !errors.Is(err, client.CodeInvalid) {
		t.Errorf("after a name that is no number: %v", err)
	}
	if err := kind.DeleteKey(t.Context(), "only/items"); err != nil {
		t.Error(err)
	}
	if _, err := kind.Items(t.Context(), "only/items", "lines", client.ItemOptions{}); !errors.Is(err, client.CodeNotFound) {
		t.Errorf("after the deletion of the key: %v", err)
	}
}

func testExportRoundTrips(t *testing.T, shop *shoptest.Shop) {
	shop.Do("e/plain", "note <a>&\u2028", "later x", "later x", "hourly x", "line <a>", "tag \x00")
	large := "later " + strings.Repeat("x", 200<<10)
	shop.Do("e/long", "note n", large, large, large, "later y")
	long := "line " + strings.Repeat("x", 300<<10)
	shop.Do("e/items", long, long, "tag t")
	const unknownField = `{"key":"e/newer","state":{"type":"google.protobuf.Struct","base64":"eAE="}}`
	order, other := shop.Admin.Durable("order"), shop.Admin.Durable("copy")
	if _, err := order.Import(t.Context(), strings.NewReader(unknownField), client.ImportOptions{}); err != nil {
		t.Fatal(err)
	}
	export := func(kind client.Durable) (text string, sorted []string) {
		var b bytes.Buffer
		if n, err := kind.Export(t.Context(), &b, "e/"); err != nil || n != 6 {
			t.Fatalf("%d lines: %v", n, err)
		}
		return b.String(), slices.Sorted(strings.Lines(b.String()))
	}
	text, want := export(order)
	for _, part := range []string{unknownField, `"note":"<a>&`, `"continues":true`, `"every_ms":3600000`, `"numbered":true,"items":[{"name":"1","value":"<a>"}]`} {
		if !strings.Contains(text, part) {
			t.Errorf("the export lacks %s", part)
		}
	}
	for _, c := range []struct {
		options client.ImportOptions
		want    client.Imported
	}{
		{client.ImportOptions{Check: true}, client.Imported{Lines: 6, Imported: 6}},
		{client.ImportOptions{}, client.Imported{Lines: 6, Imported: 6}},
		{client.ImportOptions{Existing: client.ExistingSkip}, client.Imported{Lines: 6, Skipped: 6}},
		{client.ImportOptions{Existing: client.ExistingOverwrite}, client.Imported{Lines: 6, Imported: 6}},
	} {
		if got, err := other.Import(t.Context(), strings.NewReader(text), c.options); err != nil || got != c.want {
			t.Fatalf("%+v: %+v, %v", c.options, got, err)
		}
		if c.options.Check {
			continue
		}
		if _, got := export(other); !slices.Equal(got, want) {
			t.Errorf("after %+v the copy has\n%.300q\nwant\n%.300q", c.options, got, want)
		}
	}
}

func testExportHasKeysWithoutAState(t *testing.T, shop *shoptest.Shop) {
	parts := []string{
		`,"state":{"type":"google.protobuf.Struct","value":{"a":1}}`,
		`,"reminders":[{"due":"2999-01-31T09:00:00Z","message":{"type":"google.protobuf.StringValue","value":"x"}}]`,
		`,"collections":[{"name":"tags","type":"google.protobuf.StringValue","items":[{"name":"t","value":"x"}]}]`,
	}
	var lines []string
	for i := range 70 { // every combination of the parts, in both partitions
		line := fmt.Sprintf(`{"key":"w/%02d"`, i)
		for bit, part := range parts {
			if (i%7+1)>>bit&1 == 1 {
				line += part
			}
		}
		lines = append(lines, line+"}\n")
	}
	kind := shop.Admin.Durable("copy")
	if _, err := kind.Import(t.Context(), strings.NewReader(strings.Join(lines, "")), client.ImportOptions{}); err != nil {
		t.Fatal(err)
	}
	for prefix, want := range map[string][]string{"w/": lines, "w/3": lines[30:40], "w/68": lines[68:69]} {
		var b strings.Builder
		_, err := kind.Export(t.Context(), &b, prefix)
		if got := slices.Sorted(strings.Lines(b.String())); err != nil || !slices.Equal(got, want) {
			t.Errorf("prefix %s: %v\n%q\nwant\n%q", prefix, err, got, want)
		}
	}
}

func testImportSaysHowFarItGot(t *testing.T, shop *shoptest.Shop) {
	kind := shop.Admin.Durable("copy")
	var lines strings.Builder
	for i := range 1010 {
		fmt.Fprintf(&lines, `{"key":"i/%d","state":{"value":{"n":%[1]d}}}`+"\r\n", i+1)
	}
	done, err := kind.Import(t.Context(), strings.NewReader("\ufeff"+lines.String()+`{"key":"i/bad","state":{"value":7}}`), client.ImportOptions{})
	if !errors.Is(err, client.CodeInvalid) || !strings.Contains(err.Error(), "line 1011: the state is no google.protobuf.Struct") || done != (client.Imported{Lines: 1000, Imported: 1000}) {
		t.Fatalf("%+v, %v", done, err)
	}
	done, err = kind.Import(t.Context(), strings.NewReader(lines.String()), client.ImportOptions{Existing: client.ExistingSkip})
	if err != nil || done != (client.Imported{Lines: 1010, Imported: 10, Skipped: 1000}) {
		t.Errorf("%+v, %v", done, err)
	}

	// The leader checks and stores lines in one step if they all belong to its partition.
	var own []string
	for i := 1; len(own) < 3; i++ {
		key, err := kind.Key(t.Context(), fmt.Sprint("i/", i))
		if err != nil {
			t.Fatal(err)
		}
		if key.Partition == 0 {
			own = append(own, key.Key)
		}
	}
	overwrite := func(values ...string) (client.Imported, error) {
		lines.Reset()
		for i, value := range values {
			fmt.Fprintf(&lines, `{"key":%q,"state":{"value":%s}}`+"\n", own[i], value)
		}
		return kind.Import(t.Context(), strings.NewReader(lines.String()), client.ImportOptions{Existing: client.ExistingOverwrite})
	}
	changed := func() int {
		var b strings.Builder
		if _, err := kind.Export(t.Context(), &b, "i/"); err != nil {
			t.Fatal(err)
		}
		return strings.Count(b.String(), `"changed"`)
	}
	const value = `{"changed":true}`
	if _, err := overwrite(value, value, "7"); err == nil || !strings.Contains(err.Error(), "no line from line 1 on is imported") || changed() != 0 {
		t.Errorf("%d keys have changed: %v", changed(), err)
	}
	if done, err := overwrite(value, value, value); err != nil || done.Imported != 3 || changed() != 3 {
		t.Errorf("%d keys have changed: %+v, %v", changed(), done, err)
	}
	// These are short as JSON and too large for one entry, so the leader only checks them at first.
	t.Run("growing", func(t *testing.T) {
		await.Long(t) // with the race detector, so many values can take longer than a request may
		grows := `{"zeros":[0` + strings.Repeat(",0", 50_000) + `]}`
		if done, err := overwrite(grows, grows, grows); err != nil || done.Imported != 3 {
			t.Fatalf("%+v, %v", done, err)
		}
		if n := changed(); n != 0 {
			t.Errorf("%d keys are as before", n)
		}
	})
}

// testIDsOfEarlierVersions drops a dead letter under the id that names its partition and its number.
func testIDsOfEarlierVersions(t *testing.T, shop *shoptest.Shop) {
	kind := shop.Admin.Durable("order")
	shop.Do("old-id", "later x", "send refuse")
	letter := shop.Stuck(1)[0]
	stock, err := kind.Key(t.Context(), "stock")
	if err != nil {
		t.Fatal(err)
	}
	number, _ := strconv.ParseUint(letter.ID[strings.LastIndex(letter.ID, "-")+1:], 36, 64)
	if err := kind.Drop(t.Context(), fmt.Sprint(stock.Partition, "-", number)); err != nil {
		t.Error(err)
	}
	if err := kind.Drop(t.Context(), letter.ID); !errors.Is(err, client.CodeNotFound) {
		t.Errorf("after the drop: %v", err)
	}
	if purged, err := kind.PurgeKey(t.Context(), "old-id", client.PurgeOptions{}); err != nil || purged.Removed[client.PlaceReminders] != 1 || purged.Paused {
		t.Errorf("%+v, %v", purged, err)
	}
}

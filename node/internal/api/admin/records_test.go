//go:build long

package admin_test

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/topictest"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkatest"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// readRecords reads all pages.
func readRecords(t *testing.T, c *client.Client, topic string, q client.RecordQuery) (all []client.Record) {
	t.Helper()
	for {
		page := must(c.ReadRecords(t.Context(), topic, q))(t)
		all = append(all, page.Records...)
		if q.Cursor = page.Next; q.Cursor == "" {
			return all
		}
	}
}

func offsetsOf(records []client.Record) string {
	var offsets []uint64
	for _, r := range records {
		offsets = append(offsets, r.Offset)
	}
	return fmt.Sprint(offsets)
}

func newRecord(key, value string) client.NewRecord {
	return client.NewRecord{KeyValue: client.KeyValue{Key: &key, Value: &value}}
}

func writeRecords(t *testing.T, c *client.Client, topic string, records ...client.NewRecord) []client.RecordPlace {
	t.Helper()
	return must(c.WriteRecords(t.Context(), topic, client.RecordWrite{Records: records}))(t).Records
}

func createLog(t *testing.T, c *client.Client, name string, partitions uint32, settings client.TopicSettings) {
	t.Helper()
	topic := client.CreateTopic{Name: name, Partitions: partitions, ReplicationFactor: 1}
	must(c.CreateTopicWith(t.Context(), topic, client.TopicOptions{Settings: &settings}))(t)
}

func TestRecords(t *testing.T) {
	shop := shoptest.StartWithRecords(t)
	for name, test := range map[string]func(*testing.T, *shoptest.Shop){
		"marks": testMarksOfRecords, "choices": testChoicesOfRecords, "rights": testRightsToRecords,
		"writes": testWritesOfRecords, "follow": testFollowingRecords, "compacted": testCompactedRecords,
		"batches": testKeptBatches,
	} {
		t.Run(name, func(t *testing.T) { test(t, shop) })
	}
}

func testMarksOfRecords(t *testing.T, shop *shoptest.Shop) {
	got := readRecords(t, shop.Admin, "orders", client.RecordQuery{From: client.FromOldest, Partition: new(uint32(1))})
	var marks []string
	for _, r := range got {
		marks = append(marks, fmt.Sprint(r.Tombstone, r.Cut, " ", r.Transaction))
	}
	want := []string{
		"false false ", "false false ", "false false ", "false true ", "true false ",
		"false false committed", "false false aborted", "false false open", "false false lost",
	}
	if !slices.Equal(marks, want) {
		t.Fatalf("the marks are %q", marks)
	}
	if r := got[1]; *r.Key != shoptest.Fault || *r.Headers[0].Key != shoptest.Fault || r.Headers[1].ValueBytes() != nil {
		t.Errorf("text has changed: %+v", r)
	}
	if r := got[2]; r.KeyBytes() != nil || string(r.ValueBase64) != "\x00\xff\xfeAvro\n" {
		t.Errorf("bytes have changed: %+v", r)
	}
	if r := got[3]; len(*r.Value) != client.RecordPreviewBytes || r.ValueSize != len(shoptest.LargeValue) {
		t.Errorf("the preview has %d of %d bytes", len(*r.Value), r.ValueSize)
	}
	if r := must(shop.Admin.Record(t.Context(), "orders", 1, 3))(t); r.Cut || *r.Value != shoptest.LargeValue {
		t.Errorf("the whole record has %d bytes", len(*r.Value))
	}
}

func testChoicesOfRecords(t *testing.T, shop *shoptest.Shop) {
	one := new(uint32(1))
	for want, q := range map[string]client.RecordQuery{
		"[8 7 6 5 4 3 2 1 0]": {Limit: 2},
		"[0 1 2 3 4 5 6 7 8]": {Time: new(time.Now().Add(-time.Hour)), Limit: 4},
		"[]":                  {Time: new(time.Now().Add(time.Hour))},
		"[6 7 8]":             {Offset: new(uint64(6))},
		"[3]":                 {Search: &client.RecordSearch{Text: "NEEDLE", IgnoreCase: true}},
		"[4 0]":               {Search: &client.RecordSearch{Text: "tea", In: client.InKey, Exact: true}, Limit: 1},
		"[0]":                 {Search: &client.RecordSearch{Text: "4711", In: client.InHeaders}},
		"[2]":                 {Search: &client.RecordSearch{TextBase64: []byte("\xff\xfe")}},
		"[4]":                 {Search: &client.RecordSearch{Tombstones: true}},
	} {
		q.Partition = one
		if got := offsetsOf(readRecords(t, shop.Admin, "orders", q)); got != want {
			t.Errorf("%+v: %s, want %s", q, got, want)
		}
	}
}

func testRightsToRecords(t *testing.T, shop *shoptest.Shop) {
	const term = "card-4242"
	record := newRecord("k", term)
	record.Partition = new(uint32(0))
	for token, want := range map[string]string{
		shoptest.AdminToken:    "orders: read get write prices: read get write",
		shoptest.ConsumerToken: "orders: read get prices:",
		shoptest.ProducerToken: "orders: write prices:",
		shoptest.ViewerToken:   "orders: prices:",
		shoptest.SupportToken:  "orders: prices:",
		shoptest.ServiceToken:  "orders: prices:",
		shoptest.WorkerToken:   "orders: prices:",
	} {
		c, allowed := shop.ClientWith(token), []string{}
		note := func(what string, err error) {
			if !errors.Is(err, client.CodeForbidden) {
				allowed = append(allowed, what)
			}
		}
		for _, topic := range []string{"orders", "prices"} {
			allowed = append(allowed, topic+":")
			_, err := c.ReadRecords(t.Context(), topic, client.RecordQuery{Search: &client.RecordSearch{Text: term}})
			note("read", err)
			_, err = c.Record(t.Context(), topic, 1, 0)
			note("get", err)
			_, err = c.WriteRecords(t.Context(), topic, client.RecordWrite{Records: []client.NewRecord{record}})
			note("write", err)
		}
		if got := strings.Join(allowed, " "); got != want {
			t.Errorf("%s may do %q, want %q", token, got, want)
		}
	}
	var audit string
	shop.Until("the search and the write are audited", func() bool {
		audit = string(must(os.ReadFile(shop.AuditFile))(t))
		lines := strings.Split(audit, "\n")
		has := func(principal, detail string) bool {
			return slices.ContainsFunc(lines, func(l string) bool { return strings.Contains(l, principal) && strings.Contains(l, detail) })
		}
		return has(`"reader"`, "search from newest") && has(`"reader"`, "/records/0") && has(`"writer"`, "write, records: 1")
	})
	if strings.Contains(audit, term) {
		t.Errorf("the audit stream has the search term:\n%s", audit)
	}
}

func testWritesOfRecords(t *testing.T, shop *shoptest.Shop) {
	for topic, hasRecords := range map[string]bool{"keyed": true, "bare": false} {
		createLog(t, shop.Admin, topic, 7, client.TopicSettings{"log.records": fmt.Sprint(hasRecords)})
		shop.Until(topic+" is open", func() bool { return len(must(shop.Admin.TopicLog(t.Context(), topic))(t).Partitions) == 7 })
		var records []client.NewRecord
		for i := range 30 {
			records = append(records, newRecord(fmt.Sprint("key ", i), fmt.Sprint("value ", i)))
		}
		producer := topiclog.NewClient(shop.Node).Producer(topic)
		for i, at := range writeRecords(t, shop.Admin, topic, records...) {
			r := must(shop.Admin.Record(t.Context(), topic, at.Partition, at.Offset))(t)
			want := must(producer.PartitionFor(records[i].KeyBytes()))(t)
			if at.Partition != want || *r.Value != *records[i].Value || (r.Key != nil) != hasRecords {
				t.Errorf("%s, record %d: %+v, want it in partition %d", topic, i, r, want)
			}
		}
	}
	odd := client.NewRecord{
		KeyValue: client.NewKeyValue([]byte{}, []byte("\x80\x00")),
		Headers:  []client.KeyValue{client.NewKeyValue([]byte("\xff"), nil), client.NewKeyValue([]byte{}, []byte{})},
	}
	at := writeRecords(t, shop.Admin, "keyed", odd)[0]
	r := must(shop.Admin.Record(t.Context(), "keyed", at.Partition, at.Offset))(t)
	if !reflect.DeepEqual(r.KeyValue, odd.KeyValue) || !reflect.DeepEqual(r.Headers, odd.Headers) {
		t.Errorf("null, empty or binary parts have changed: %+v", r)
	}
	tombstone := client.NewRecord{KeyValue: client.NewKeyValue([]byte("k"), nil), Tombstone: true}
	_, err := shop.Admin.WriteRecords(t.Context(), "bare", client.RecordWrite{Records: []client.NewRecord{newRecord("a", "b"), tombstone}})
	if !errors.Is(err, client.CodeInvalid) || len(readRecords(t, shop.Admin, "bare", client.RecordQuery{})) != 30 {
		t.Errorf("a tombstone for a plain topic: %v, want nothing stored", err)
	}
}

func testFollowingRecords(t *testing.T, shop *shoptest.Shop) {
	createLog(t, shop.Admin, "live", 2, nil)
	writeRecords(t, shop.Admin, "live", newRecord("a", "old"))
	q := client.RecordQuery{Cursor: must(shop.Admin.ReadRecords(t.Context(), "live", client.RecordQuery{}))(t).Newer, WaitMs: 1}
	if page := must(shop.Admin.ReadRecords(t.Context(), "live", q))(t); len(page.Records) != 0 || page.Next == "" {
		t.Fatalf("an idle log: %+v", page)
	}
	must(0, shop.Admin.AddPartitions(t.Context(), "live", 3))(t)
	q.WaitMs = 5000
	for partition := range uint32(3) {
		record := newRecord("a", "new")
		record.Partition = &partition
		written := make(chan error, 1)
		go func() {
			_, err := shop.Admin.WriteRecords(t.Context(), "live", client.RecordWrite{Records: []client.NewRecord{record}})
			written <- err
		}()
		var got []client.Record
		shop.Until("the new record has come", func() bool {
			page := must(shop.Admin.ReadRecords(t.Context(), "live", q))(t)
			got, q.Cursor = page.Records, page.Next
			return len(got) > 0
		})
		if err := <-written; err != nil || len(got) != 1 || got[0].Partition != partition || *got[0].Value != "new" {
			t.Errorf("partition %d: %+v, %v", partition, got, err)
		}
	}
	must(0, shop.Admin.DeleteTopic(t.Context(), "live"))(t)
	createLog(t, shop.Admin, "live", 3, nil)
	if _, err := shop.Admin.ReadRecords(t.Context(), "live", q); !errors.Is(err, client.CodeRefused) {
		t.Errorf("the cursor of a deleted topic: %v", err)
	}
}

func testCompactedRecords(t *testing.T, shop *shoptest.Shop) {
	createLog(t, shop.Admin, "stock", 1, client.TopicSettings{"log.compact": "true", "log.compact.max_lag": "1s"})
	records := []client.NewRecord{newRecord("milk", "1")}
	for range 400 {
		records = append(records, newRecord("tea", "2"))
	}
	records = append(records, client.NewRecord{KeyValue: client.NewKeyValue([]byte("rum"), nil), Tombstone: true})
	writeRecords(t, shop.Admin, "stock", records...)
	shop.Until("the log is cleaned", func() bool {
		return offsetsOf(readRecords(t, shop.Admin, "stock", client.RecordQuery{Limit: 2})) == "[401 400 0]"
	})
	last := writeRecords(t, shop.Admin, "stock", newRecord("gin", "3"))[0].Offset
	got := readRecords(t, shop.Admin, "stock", client.RecordQuery{Offset: new(uint64(7)), Limit: 1})
	if offsetsOf(got) != fmt.Sprint([]uint64{400, 401, last}) || !got[1].Tombstone {
		t.Errorf("from a hole: %+v", got)
	}
	if _, err := shop.Admin.Record(t.Context(), "stock", 0, 7); !errors.Is(err, client.CodeNotFound) {
		t.Errorf("a record in a hole: %v", err)
	}
}

func testKeptBatches(t *testing.T, shop *shoptest.Shop) {
	createLog(t, shop.Admin, "kept", 1, client.TopicSettings{"log.compression": "producer"})
	batch := kafkatest.Batch(nil, "tea", "milk", "more tea")
	batches := []kafkabatch.Checked{{Batch: batch, EventBytes: 2 * len(batch)}}
	for range 2 {
		_, _, err := topiclog.RawOf(topiclog.NewClient(shop.Node)).Append(t.Context(), "kept", 0, nil, 0, nil, batches)
		must(0, err)(t)
	}
	got := readRecords(t, shop.Admin, "kept", client.RecordQuery{Search: &client.RecordSearch{Text: "tea"}, Limit: 1})
	if offsetsOf(got) != "[5 3 2 0]" || *got[0].Value != "more tea" || got[0].ProducedAt.UnixMilli() != 1000 {
		t.Errorf("%+v", got)
	}
}

// exchangeWithRecords gets every documented answer of the routes about records.
func exchangeWithRecords(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	const (
		read, write = "POST /v1/topics/{name}/records/read", "POST /v1/topics/{name}/records"
		get         = "GET /v1/topics/{name}/partitions/{partition}/records/{offset}"
		one         = `{"records":[{"key":"tea","value_base64":"/w==","headers":[{"key":"a"}],"partition":0}]}`
	)
	shop := shoptest.StartWithKind(t, topiclog.Topics("orders", topiclog.Files("events")), new(topictest.App).Kind("own"))
	for _, name := range []string{"orders", "own", "plain"} {
		must(shop.Admin.CreateTopic(t.Context(), client.CreateTopic{Name: name, Partitions: 2, ReplicationFactor: 1}))(t)
	}
	shop.Until("the app's own topic has a leader", func() bool { return must(shop.Admin.Topic(t.Context(), "own"))(t).Partitions[0].Leader != 0 })
	base, header := "http://"+shop.AdminAddress(), map[string]string{"Authorization": "Bearer " + shoptest.AdminToken}
	ask := func(operation, name, body string, want int, code client.Code) {
		t.Helper()
		values := strings.NewReplacer("{name}", name, "{partition}", "0", "{offset}", "0")
		method, path, _ := strings.Cut(values.Replace(operation), " ")
		judge(operation, base, request{method: method, path: path, body: body, header: header}, want, code)
	}
	ask(get, "orders", "", 404, client.CodeNotFound)
	bodies := map[string]string{read: `{}`, write: one, get: ""}
	ask(write, "orders", one, 200, "")
	for operation, body := range bodies {
		ask(operation, "orders", body, 200, "")
		ask(operation, "nil", body, 404, client.CodeNotFound)
		ask(operation, "plain", body, 409, client.CodeRefused)
		ask(operation, "own", body, 409, client.CodeRefused)
	}
	for _, bad := range []string{
		`{"from":"middle"}`, `{"from":"oldest","offset":0,"partition":0}`, `{"offset":0}`, `{"offset":9,"partition":0}`,
		`{"limit":5001}`, `{"limit":-1}`, `{"from":"end","wait_ms":5001}`, `{"wait_ms":1}`, `{"cursor":"AAAA"}`, `{"search":{}}`,
		`{"search":{"text":"a","in":"all"}}`, `{"search":{"text":"` + strings.Repeat("a", 1025) + `"}}`,
	} {
		ask(read, "orders", bad, 400, client.CodeInvalid)
	}
	for _, bad := range []string{
		`{}`, `{"records":[{"key":"tea"}]}`, `{"records":[{"value":"","tombstone":true}]}`,
		`{"records":[{"value":"a","value_base64":"YQ=="}]}`, `{"records":[{"value":"a","headers":[{}]}]}`,
	} {
		ask(write, "orders", bad, 400, client.CodeInvalid)
	}
	ask(read, "orders", `{"partition":2}`, 404, client.CodeNotFound)
	ask(write, "orders", `{"records":[{"value":"a","partition":2}]}`, 404, client.CodeNotFound)
	ask(read, "orders", strings.Repeat(" ", 500_000), 413, client.CodeTooLarge)
	ask(write, "orders", `{"records":[{"value":"`+strings.Repeat("a", 1<<20)+`"}]}`, 413, client.CodeTooLarge)
	header["Content-Type"] = "text/plain"
	ask(read, "orders", `{}`, 415, client.CodeMediaType)
	ask(write, "orders", one, 415, client.CodeMediaType)

	w := newWorld(t)
	w.on(muteChanges)
	base, header = w.url, nil
	ask(read, "demo", `{}`, 504, client.CodeTimeout)
	ask(get, "demo", "", 504, client.CodeTimeout)
	ask(write, "demo", one, 503, client.CodeUnavailable)
}

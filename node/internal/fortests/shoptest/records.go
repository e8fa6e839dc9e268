package shoptest

import (
	"os"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// The further tokens of [StartWithRecords].
const (
	ConsumerToken = "consumer-s3cret" // consumes "orders"
	ProducerToken = "producer-s3cret" // produces to "orders"
)

// OddOrder is JSON that a careless program would round, reorder or shorten.
const OddOrder = `{"id":9007199254740993,"2":"<b>two</b>","1":[],"id":1.50,"note":"a, \"b\": {c}"}`

// LargeValue is cut in a preview, and ends with a word that no other record has.
var LargeValue = strings.Repeat("lorem ", 20_000) + "needle"

// StartWithRecords is [StartWithLogs] with these records in partition 1 of "orders":
//
//	0  the key "tea", with OddOrder and the header trace=4711
//	1  Fault as the key, the value and a header
//	2  bytes that are no text, without a key
//	3  "large", with LargeValue
//	4  a tombstone for "tea"
//	5  "committed", 6 "aborted", 7 "open" and 8 "lost", each in such a transaction
func StartWithRecords(t *testing.T) *Shop {
	t.Helper()
	s := StartWithLogs(t)
	tokens, err := os.ReadFile(s.config.Admin.TokenFile)
	s.check(err)
	tokens = append(tokens, "kafka:consume=orders;groups=billing reader "+ConsumerToken+"\n"...)
	tokens = append(tokens, "kafka:produce=orders writer "+ProducerToken+"\n"...)
	s.check(os.WriteFile(s.config.Admin.TokenFile, tokens, 0o600))

	ctx, logs, fault := t.Context(), topiclog.NewClient(s.Node), []byte(Fault)
	_, err = logs.AppendRecords(ctx, "orders", 1, nil,
		topiclog.Record{Key: []byte("tea"), Data: []byte(OddOrder), Headers: []topiclog.Header{{Key: "trace", Value: []byte("4711")}}},
		topiclog.Record{Key: fault, Data: fault, Headers: []topiclog.Header{{Key: Fault, Value: fault}, {Key: "none"}}},
		topiclog.Record{Data: []byte("\x00\xff\xfeAvro\n")},
		topiclog.Record{Key: []byte("large"), Data: []byte(LargeValue)},
		topiclog.Record{Key: []byte("tea")},
	)
	s.check(err)
	for _, fate := range []string{"committed", "aborted", "open", "lost"} {
		s.appendIn(logs, fate)
	}
	reader := s.ClientWith(ConsumerToken)
	s.Until("the node has read the new tokens", func() bool {
		_, err := reader.Record(ctx, "orders", 1, 0)
		return err == nil
	})
	return s
}

// appendIn appends a record in a transaction that has a fate.
func (s *Shop) appendIn(logs *topiclog.Client, fate string) {
	s.t.Helper()
	const foreignNumber = 42
	ctx, book := s.t.Context(), topiclog.LedgerOf(s.Node.System())
	write := func(number uint64) {
		records := []topiclog.Record{{Key: []byte(fate), Data: []byte("payment")}}
		_, err := topiclog.RawOf(logs).AppendIn(ctx, number, "orders", 1, records)
		s.check(err)
	}
	if fate == "lost" {
		write(foreignNumber)
		return
	}
	started, err := book.Init(ctx, &ledger.Init{Id: fate, TimeoutMs: ledger.MaxTimeout.Milliseconds()})
	s.check(err)
	number, err := book.Join(ctx, &ledger.Join{Id: fate, Identity: started.Identity, MayAdd: true, Topics: []string{"orders"}})
	s.check(err)
	write(number)
	if fate != "open" {
		_, err = book.End(ctx, &ledger.End{Id: fate, Identity: started.Identity, Commit: fate == "committed"})
		s.check(err)
	}
}

// ClientWith returns a client that has a token. It is closed with the test.
func (s *Shop) ClientWith(token string) *client.Client {
	s.t.Helper()
	c, err := client.New(client.Config{Addresses: []string{s.AdminAddress()}, Token: token})
	s.check(err)
	s.t.Cleanup(c.Close)
	return c
}

package router

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// batchOfSends returns how a mix of messages is grouped into requests, as in "1a+2b 3a".
func batchOfSends(t *testing.T, isOrdinary bool) string {
	p := &partitionRoute{r: &router{memory: &memory{}}, stream: 1}
	p.protocol = &durableRoute{partitionRoute: p}
	if isOrdinary {
		p.protocol = &ordinaryRoute{partitionRoute: p}
	}
	add := func(key string, m proto.Message) *request {
		q, failure := newMessage("meter", key, m)
		if failure != nil {
			t.Fatal(failure)
		}
		q.number, q.deadline = uint64(len(p.open))+1, time.Minute
		p.open = append(p.open, q)
		return q
	}
	small := wrapperspb.String("x")
	add("a", small)
	add("a", small)
	add("b", small)
	add("a", small).headers = protocol.Headers{[]byte("tenant"), []byte("7")}
	add("a", small)
	add("a", small).trace = actors.TraceContext("").WithBaggage("user=7")
	add("a", small).sender = actor.NewPID("nonhost", "caller")
	add("a", small)
	add("a", wrapperspb.String(strings.Repeat("x", protocol.MaxFurtherSend)))
	add("a", wrapperspb.Int64(1))

	var text strings.Builder
	for _, q := range p.protocol.nextBatch(&actors.Traces{}, time.Second) {
		fmt.Fprintf(&text, " %d%s", q.GetNumber(), q.GetKey())
		err := q.EachSend(func(s protocol.FurtherSend) { fmt.Fprintf(&text, "+%d%s", s.Number, s.Key) })
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, q := range p.open {
		if !q.ambiguous || q.stream != p.stream {
			t.Errorf("message %d doesn't count as sent", q.number)
		}
	}
	return strings.TrimSpace(text.String())
}

func TestOnlyPlainSendsShareARequest(t *testing.T) {
	if got := batchOfSends(t, true); got != "1a+2a+3b 4a+5a 6a 7a 8a 9a 10a" {
		t.Errorf("ordinary actors get %s", got)
	}
	const apart = "1a 2a 3b 4a 5a 6a 7a 8a 9a 10a"
	if got := batchOfSends(t, false); got != apart {
		t.Errorf("durable actors get %s", got)
	}
}

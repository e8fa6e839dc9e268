package kafkagroups

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func storedGroup(t *testing.T, members ...*groupspb.Member) []byte {
	state := &groupspb.Group{Format: format, Phase: groupspb.Phase_PHASE_STABLE, Generation: 1, Members: members}
	stored, err := proto.Marshal(state)
	if err != nil {
		t.Fatal(err)
	}
	return stored
}

func (c *stateCache) codeFor(t *testing.T, key string, stored []byte, message proto.Message) Code {
	_, answer, err := c.handle(ringactor.NewTurn(key, time.UnixMilli(1000)), stored, message)
	if err != nil {
		t.Fatal(err)
	}
	return Code(answer.(*groupspb.Answer).Code)
}

func TestChangeThatWasNeverCommittedLeavesNoTraceInTheCache(t *testing.T) {
	var cache stateCache
	stored := storedGroup(t, &groupspb.Member{Id: "ann"}, &groupspb.Member{Id: "bob"})
	ann := &groupspb.Caller{Member: "ann", Generation: 1}
	cache.codeFor(t, "billing", stored, &groupspb.Leave{Members: []*groupspb.Caller{ann}})
	if code := cache.codeFor(t, "billing", stored, &groupspb.Heartbeat{Caller: ann}); code != 0 {
		t.Errorf("the heartbeat gets the code %d", code)
	}
}

func TestCacheDropsTheGroupsThatWereUsedLeastRecently(t *testing.T) {
	var cache stateCache
	stored := storedGroup(t, &groupspb.Member{Id: "ann", Client: strings.Repeat("x", 500<<10)})
	for i := range 2 * maxCachedBytes / len(stored) {
		cache.codeFor(t, "busy", stored, &groupspb.Describe{})
		cache.codeFor(t, fmt.Sprint(i), stored, &groupspb.Describe{})
	}
	if cache.bytes > maxCachedBytes || cache.bytes != len(cache.byKey)*len(stored) {
		t.Errorf("the cache counts %d bytes for %d groups", cache.bytes, len(cache.byKey))
	}
	if cache.byKey["busy"] == nil || cache.byKey["0"] != nil {
		t.Error("the cache has dropped the wrong group")
	}
}

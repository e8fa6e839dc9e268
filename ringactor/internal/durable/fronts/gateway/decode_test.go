package gateway

import (
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/gateway/testpb"
)

func postEverything(body string) *http.Request {
	return newRequest("POST", "/v1/kinds/cart/keys/k/Everything", body)
}

func emptyChildren(n int) string { return `"children":[` + strings.Repeat("{},", n-1) + "{}]" }

func nestedAnys(levels int, content string) string {
	return "{" + strings.Repeat(`"any":{"@type":"x/rivven.gatewaytest.Everything",`, levels) + content + strings.Repeat("}", levels+1)
}

func TestCallsThatDecodeToTooMuchAreRefusedCheaply(t *testing.T) {
	for _, body := range []string{
		"{" + emptyChildren(690_000) + "}",
		`{"list":[` + strings.Repeat("[],", 690_000) + "[]]}",
		`{"mask":"` + strings.Repeat("a,", 1_048_500) + `a"}`,
		nestedAnys(45, emptyChildren(600_000)),
		nestedAnys(45, `"doubles":[`+strings.Repeat("0,", 200_000)+"0]"),
		nestedAnys(45, `"renamed":"`+strings.Repeat("x", 2_000_000)+`"`),
	} {
		kind, r := newCart(), postEverything(body)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		w := kind.do(r)
		runtime.ReadMemStats(&after)
		expectFailure(t, w, 413, codeTooLarge, "64 MiB")
		// Reading a body allocates twice its size, and twice that under the race detector.
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 6*maxBodyBytes {
			t.Errorf("%.60s: %d MiB were allocated", body, allocated>>20)
		}
		kind.expectReleased(t)
	}
}

func TestLargeCallsOfTheUsualSortAreServed(t *testing.T) {
	await.Medium(t)
	for _, body := range []string{
		`{"renamed":"` + strings.Repeat("{},", 690_000) + `"}`,
		`{"doubles":[` + strings.Repeat("0,", 1_000_000) + "0]}",
		`{"children":[` + strings.Repeat(`{"renamed":"sku-1","small":2},`, 69_000) + "{}]}",
		`{"object":{"rows":[` + strings.Repeat(`{"sku":"sku-1","count":2},`, 80_000) + "{}]}}",
		nestedAnys(5, `"renamed":"`+strings.Repeat("x", 2_000_000)+`"`),
		nestedAnys(45, emptyChildren(100)),
		strings.Repeat(`{"children":[`, 100) + strings.Repeat(`]}`, 100),
	} {
		kind := newCart()
		kind.answer = func() (proto.Message, error) { return &testpb.Everything{}, nil }
		if w := kind.do(postEverything(body)); w.Code != 200 {
			t.Errorf("%.60s: %d %s", body, w.Code, w.Body)
		}
	}
}

func TestConcurrentCallsShareTheMemoryForDecoding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kind, leave := newCart(), make(chan struct{})
		kind.answer = func() (proto.Message, error) { <-leave; return &testpb.Everything{}, nil }
		kind.limits.decodedBytes.most = 1 << 20
		large := "{" + emptyChildren(1000) + "}" // 3 KB, and over 400 KB decoded
		for range 2 {
			go kind.do(postEverything(large))
		}
		synctest.Wait()
		expectFailure(t, kind.do(postEverything(large)), 503, codeBusy, "had no effect")
		kind.limits.decodedBytes.most = 0
		go kind.do(postEverything("{" + emptyChildren(10) + "}"))
		synctest.Wait()
		if len(kind.requests) != 3 {
			t.Errorf("the kind got %d requests, want two large ones and the small one", len(kind.requests))
		}
		kind.limits.decodedBytes.most = 1 << 20
		close(leave)
		synctest.Wait()
		kind.expectReleased(t)
	})
}

func BenchmarkCall(b *testing.B) {
	kind := newCart()
	b.ReportAllocs()
	for b.Loop() {
		w := httptest.NewRecorder()
		if kind.ServeHTTP(w, newRequest("POST", addPath, `{"sku":"sku-12345","unitCount":2}`)); w.Code != 200 {
			b.Fatal(w.Body)
		}
		kind.requests = kind.requests[:0]
	}
}

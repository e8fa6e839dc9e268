package cli_test

import (
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func TestCommandsQueryVerifyAndRebuildIndexes(t *testing.T) {
	type parcel struct {
		Zip   string
		Grams int
		Sent  time.Time
	}
	var inOunces atomic.Bool
	parcels := ringactor.Define[parcel]("parcel", ringactor.Partitions(2), ringactor.Replicas(1), ringactor.ExpireAfter(time.Hour))
	put := ringactor.Handle(parcels, "Put", func(_ *ringactor.Turn, p *parcel, in parcel) (struct{}, error) {
		*p = in
		return struct{}{}, nil
	})
	ringactor.Index(parcels, "zip", func(p *parcel) ringactor.Tuple { return ringactor.Values(p.Zip, p.Sent) })
	ringactor.Index(parcels, "weight", func(p *parcel) ringactor.Tuple {
		if inOunces.Load() {
			return ringactor.Values(p.Grams / 28)
		}
		return ringactor.Values(p.Grams)
	})
	ringactor.Index(parcels, "id", func(p *parcel) ringactor.Tuple {
		return ringactor.Values([16]byte{0: 0xab, 8: 0x80, 15: byte(p.Sent.Day())})
	})
	shop := shoptest.StartWithKind(t, parcels.Kind)
	expect := commandsFor(t, shop)
	for i, zip := range []string{"10115", "10115", "10115", "N1 \x1b[2J"} {
		shop.Until("the parcel is stored", func() bool {
			_, err := put.Request(t.Context(), shop.Node, fmt.Sprint("p", i), parcel{zip, 280 * i, time.Date(2026, time.May, 1+i, 0, 0, 0, 0, time.UTC)})
			return err == nil
		})
	}
	keys := func(line, want string) (cursor string) {
		t.Helper()
		out, _, _ := run(t, strings.Fields("indexes query parcel "+line)...)
		if got := strings.Join(regexp.MustCompile(`(?m)^p\d`).FindAllString(out, -1), " "); got != want {
			t.Errorf("%s: want %s:\n%s", line, want, out)
		}
		_, cursor, _ = strings.Cut(out, "--after ")
		return cursor
	}
	keys("zip", "p0 p1 p2 p3")
	keys(`zip "10115" --above 2026-05-01T00:00:00Z --descending`, "p2 p1")
	keys("zip --starts-with 101 --limit 0", "p0 p1 p2")
	keys("weight --at-least 280 --below 840.0", "p1 p2")
	keys("zip 10115 --at-least 2026-05-02 --timeout 7d", "p1 p2")
	keys("zip 10115 --above 36500d --after "+keys("zip 10115 --above 36500d --limit 2", "p0 p1"), "p2")
	keys("id AB000000-0000-0000-8000-000000000002", "p1")
	keys(`id --above "ab000000-0000-0000-8000-000000000002"`, "p2 p3")
	expect("indexes query parcel id", 0, "ab000000-0000-0000-8000-000000000004")
	expect("indexes query parcel id ab000000-0000-0000-8000-0002", 2, "is a UUID")
	expect("indexes query parcel id nope", 2, "is a UUID")
	expect("indexes query parcel zip 10115 --below 02.05.2026", 2, `below is "02.05.2026", but value 2 of index "zip" is a time`)
	expect("indexes query parcel weight --at-most 1,5", 2, "is a number")
	expect("indexes query parcel weight --starts-with 2", 2, "is no string")
	cursor := keys("weight --limit 3", "p0 p1 p2")
	keys("weight --after "+cursor, "p3")
	expect("indexes query parcel zip --after "+cursor, 2, "another query")
	expect("indexes query parcel zip --starts-with N", 0, `"N1 \x1b[2J", 2026-05-04T00:00:00Z`)
	expect("indexes query parcel weight 560 -o json", 0, `"Zip": "10115"`)
	expect("indexes query parcel weight --at-most 280 --count -o json", 0, `"count":2`)
	expect("indexes query parcel size", 3, "its indexes: id, weight, zip")
	expect("indexes verify parcel size", 3, `no index "size"`)
	expect("indexes rebuild parcel size", 3, `no index "size"`)
	expect("indexes list parcel", 0, "ready", "100%", "keys expire 1h0m0s after")
	expect("kinds get parcel p0", 0, "it expires at")
	expect("indexes verify parcel weight", 0, "right for 4 keys")

	inOunces.Store(true)
	expect("indexes verify parcel weight", 1, "the index has (560), but the state gives (20)", "wrong for 3 of 4 keys")
	expect("indexes rebuild parcel weight", 0, "being rebuilt")
	shop.Until("the index is rebuilt", func() bool {
		all, err := shop.Admin.Durable("parcel").Indexes(t.Context())
		return err == nil && all.Indexes[0].State == client.IndexReady
	})
	expect("indexes verify parcel weight", 0, "right for 4 keys")
	keys("weight 20", "p2")
}

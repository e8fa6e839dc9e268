package ringactor_test

import (
	"database/sql"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness/oldstates"
)

// prices is a program that keeps prices in euros, or from version 2 on in cents.
type prices struct {
	*ringactor.Typed[int]
	set     *ringactor.Method[int, int, nothing]
	byPrice *ringactor.DeclaredIndex[int]
}

func newPrices(factor int) prices {
	k := ringactor.Define[int]("c")
	p := prices{Typed: k, byPrice: ringactor.Index(k, "price", func(price *int) ringactor.Tuple { return ringactor.Values(*price) })}
	p.set = ringactor.Handle(k, "Set", func(_ *ringactor.Turn, price *int, to int) (nothing, error) {
		*price = to
		return nothing{}, nil
	})
	if factor != 0 {
		ringactor.Migrate(k, 1, func(euros int) int { return factor * euros })
	}
	return p
}

// stock returns a harness with 600 keys that cost 5 euros.
func stock(t *testing.T) (operator, prices) {
	o, p := operator{t, ringactor.NewHarness(t, ringactor.Define[int]("c").Kind)}, newPrices(0)
	ringactor.Deploy(o.Harness, p.Kind)
	for i := range 600 {
		if _, err := p.set.Request(t.Context(), o.Harness, fmt.Sprint(i), 5); err != nil {
			t.Fatal(err)
		}
	}
	return o, p
}

const notReady = -1

func (o operator) expectCount(p prices, price, want int) {
	o.Helper()
	got, err := p.byPrice.Count(o.Context(), o.Harness, ringactor.Equal(price))
	if errors.Is(err, ringactor.ErrIndexNotReady) && errors.Is(err, ringactor.ErrUnavailable) {
		got = notReady
	}
	if got != want {
		o.Errorf("%d keys cost %d, want %d: %v", got, price, want, err)
	}
}

func TestAMigrationFillsTheIndexesAgain(t *testing.T) {
	o, euros := stock(t)
	cents := newPrices(100)
	o.expectCount(cents, 500, notReady)
	ringactor.Deploy(o.Harness, cents.Kind)
	o.expectCount(cents, 500, notReady)
	o.Advance(0)
	o.expectCount(cents, 500, 600)
	o.expectCount(euros, 5, 600)

	ringactor.Deploy(o.Harness, euros.Kind) // an old node leads again
	_, _ = euros.set.Request(t.Context(), o.Harness, "0", 6)
	o.expectCount(cents, 600, notReady)
	ringactor.Deploy(o.Harness, cents.Kind)
	_, _ = cents.set.Request(t.Context(), o.Harness, "1", 600)
	o.expectCount(cents, 600, 2)
	o.expectCount(euros, 6, notReady)
}

func TestAnOlderIndexAnswersUntilItsCheckFindsAFault(t *testing.T) {
	for factor, during := range map[int]int{1: 600, 100: notReady} {
		o := operator{t, ringactor.NewHarness(t, newPrices(0).Kind)}
		oldstates.Load(t, o.local(), "index-level-4") // the stock, whose index doesn't name the version of its states
		migrated := newPrices(factor)
		ringactor.Deploy(o.Harness, migrated.Kind)
		o.expectCount(migrated, 5*factor, during)
		o.Advance(0)
		o.expectCount(migrated, 5*factor, 600)
	}
}

func TestAQueryNamesAnUnreadableKeyAndCanSkipIt(t *testing.T) {
	o, wide := stock(t)
	_, _ = wide.set.Request(t.Context(), o.Harness, "large", -1000)
	narrow := ringactor.Define[int8]("c")
	value := func(price *int8) ringactor.Tuple { return ringactor.Values(*price) }
	kept, added := ringactor.Index(narrow, "price", value), ringactor.Index(narrow, "added", value)
	var unreadable []string
	count := 0
	for found, err := range kept.Find(t.Context(), o.Harness) {
		if count++; errors.Is(err, ringactor.ErrUnreadable) {
			unreadable = append(unreadable, found.Key)
		}
	}
	page, err := kept.Page(t.Context(), o.Harness, 1000, ringactor.SkipUnreadable())
	if count != 601 || fmt.Sprint(unreadable) != "[large]" || len(page.Found) != 600 {
		t.Errorf("of %d keys %q are unreadable, and a page has %d: %v", count, unreadable, len(page.Found), err)
	}
	ringactor.Deploy(o.Harness, narrow.Kind)
	o.Advance(0)
	_, named := added.Count(t.Context(), o.Harness)
	if count, err := added.Count(t.Context(), o.Harness, ringactor.SkipUnreadable()); count != 600 || !strings.Contains(fmt.Sprint(named), `"large"`) {
		t.Errorf("a new index fails with %v, and then has %d keys: %v", named, count, err)
	}
}

func TestAnIndexTakesNullableValuesAndExplainsDecimals(t *testing.T) {
	k := ringactor.Define[int64]("c")
	set := ringactor.Handle(k, "Set", func(_ *ringactor.Turn, state *int64, to int64) (nothing, error) {
		*state = to
		return nothing{}, nil
	})
	byTime := ringactor.Index(k, "time", func(seconds *int64) ringactor.Tuple {
		if *seconds < 0 {
			return ringactor.Values(big.NewRat(1, 10))
		}
		return ringactor.Values(sql.NullTime{Time: time.Unix(*seconds, 0), Valid: *seconds < 100})
	})
	h, order := ringactor.NewHarness(t, k.Kind), ""
	for _, seconds := range []int64{10, 9, 100} {
		_, _ = set.Request(t.Context(), h, fmt.Sprint(seconds), seconds)
	}
	for found := range byTime.Find(t.Context(), h) {
		order += found.Key + " "
	}
	if _, err := set.Request(t.Context(), h, "decimal", -1); order != "100 9 10 " || !strings.Contains(fmt.Sprint(err), "such as cents") {
		t.Errorf("the order is %q, and a decimal fails with %v", order, err)
	}
}

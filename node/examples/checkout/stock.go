package main

import "github.com/hupe1980/rivven-cluster/ringactor"

// Stock is the state of one product.
type Stock struct{ Count int }

const maxCount = 1_000_000_000

var stocks = ringactor.Define[Stock]("stock")

// Both return how many are left.
var (
	restock = ringactor.Handle(stocks, "Restock", func(_ *ringactor.Turn, s *Stock, count int) (int, error) {
		if count < 0 || count > maxCount {
			return 0, ringactor.Refuse("bad_count", "want a count from 0 to %d", maxCount)
		}
		s.Count += count
		return s.Count, nil
	}).Expose()

	reserve = ringactor.Handle(stocks, "Reserve", func(_ *ringactor.Turn, s *Stock, count int) (int, error) {
		if count < 1 || count > min(s.Count, maxCount) {
			return 0, ringactor.Refuse("sold_out", "%d can't be reserved: %d are left", count, s.Count)
		}
		s.Count -= count
		return s.Count, nil
	})
)

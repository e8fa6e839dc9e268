package page

import "github.com/hupe1980/rivven-cluster/ringactor"

type Stock struct{ Left int }

var stock = ringactor.Define[Stock]("stock")

// insert: var reserve

func init() { validate(stock.Kind) }

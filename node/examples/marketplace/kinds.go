package main

import (
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// User buys and sells.
type User struct {
	Email string
	Cents int64
}

// Product is what a user offers.
type Product struct {
	Seller       string
	Cents, Stock uint32
}

// Order is for one piece of a product, from the seller and at the price that the customer has seen.
type Order struct {
	Customer, Product, Seller string
	Cents                     uint32
	Placed                    time.Time
}

const (
	welcomeCents = 100_00 // that a new user gets
	pageSize     = 20
)

var (
	users    = ringactor.Define[User]("user")
	products = ringactor.Define[Product]("product")
	orders   = ringactor.Define[Order]("order")
	kinds    = []ringactor.Kind{users.Kind, products.Kind, orders.Kind}

	byEmail    = ringactor.Unique(users, "email", func(u *User) string { return strings.ToLower(u.Email) })
	byCustomer = ringactor.Index(orders, "customer", func(o *Order) ringactor.Tuple { return ringactor.Values(o.Customer, o.Placed) })
)

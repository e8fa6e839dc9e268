package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// The index byEmail refuses an address that another user has.
var signUp = ringactor.Handle(users, "SignUp", func(_ *ringactor.Turn, u *User, email string) (User, error) {
	if u.Email != "" || !strings.Contains(email, "@") {
		return *u, ringactor.Refuse("bad_sign_up", "want a new user and an e-mail address")
	}
	*u = User{Email: email, Cents: welcomeCents}
	return *u, nil
}).Expose()

var get = ringactor.Handle(users, "Get", func(_ *ringactor.Turn, u *User, _ struct{}) (User, error) { return *u, nil }).Expose()

var offer = ringactor.Handle(products, "Offer", func(_ *ringactor.Turn, p *Product, in Product) (Product, error) {
	*p = in
	return *p, nil
}).Expose()

var book = ringactor.Handle(users, "Book", func(_ *ringactor.Turn, u *User, cents int64) (User, error) {
	if u.Cents += cents; u.Email == "" || u.Cents < 0 {
		return *u, ringactor.Refuse("no_funds", "the user doesn't exist, or can't pay")
	}
	return *u, nil
})

var sell = ringactor.Handle(products, "Sell", func(_ *ringactor.Turn, p *Product, o Order) (Product, error) {
	if p.Stock == 0 || p.Seller != o.Seller || p.Cents != o.Cents {
		return *p, ringactor.Refuse("not_offered", "it is sold out, or its offer has changed")
	}
	p.Stock--
	return *p, nil
})

var place = ringactor.Handle(orders, "Place", func(t *ringactor.Turn, o *Order, in Order) (Order, error) {
	if o.Customer != "" {
		return *o, ringactor.Refuse("exists", "the order exists")
	}
	*o = in
	o.Placed = t.Time()
	return *o, nil
})

// buy changes four keys, or none. The order's id is also the request id, so a client can repeat it.
func buy(n ringactor.Node, r *http.Request) (o Order, _ error) {
	if err := json.NewDecoder(r.Body).Decode(&o); err != nil {
		return o, fmt.Errorf("%w: %w", ringactor.ErrInvalid, err)
	}
	id, cents := r.PathValue("id"), int64(o.Cents)
	placed := place.On(id, o)
	err := ringactor.TransactWithID(r.Context(), n, id, placed, sell.On(o.Product, o), book.On(o.Customer, -cents), book.On(o.Seller, cents))
	return placed.Result(), err
}

// ordersOf returns a page of a customer's orders, the newest first.
func ordersOf(n ringactor.Node, r *http.Request) (ringactor.Page[Order], error) {
	return byCustomer.Page(r.Context(), n, pageSize, ringactor.Equal(r.PathValue("key")), ringactor.Descending(), ringactor.AfterCursor(r.FormValue("after")))
}

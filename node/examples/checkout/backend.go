package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Request is what the backend is told about an order.
type Request struct {
	Order, Customer string
	Cents           int
	Line            Line
}

// Each returns the backend's reference. Void refunds and recalls all that an order has been charged and
// sent, and makes the backend refuse what is still on its way.
var (
	charge = ringactor.DefineActivity[Request, string]("Charge")
	ship   = ringactor.DefineActivity[Request, string]("Ship")
	void   = ringactor.DefineActivity[Request, string]("Void")
)

// backend is a system outside the cluster that takes payments and sends parcels. It books each id once.
type backend func(ctx context.Context, path, id string, r Request) (string, error)

// kinds returns the kinds of a node that uses b.
func (b backend) kinds() []ringactor.Kind {
	at := func(path string) func(context.Context, string, Request) (string, error) {
		return func(ctx context.Context, id string, r Request) (string, error) { return b(ctx, path, id, r) }
	}
	return []ringactor.Kind{stocks.Kind, checkout.With(charge.Implement(at("/charges")), ship.Implement(at("/parcels")), void.Implement(at("/voids")))}
}

// fake declines the customer "broke", and accepts everything else.
func fake(_ context.Context, path, _ string, r Request) (string, error) {
	if r.Customer == "broke" {
		return "", ringactor.Refuse("declined", "the card was declined")
	}
	return path[1:] + "/" + r.Order + "/" + r.Line.Sku, nil
}

func post(ctx context.Context, url, id string, r Request) (string, error) {
	body, err := json.Marshal(r)
	if err != nil {
		return "", err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", id) // so a repeated attempt has no further effect
	res, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = res.Body.Close() }()
	switch res.StatusCode {
	case http.StatusOK:
		reference, err := io.ReadAll(io.LimitReader(res.Body, 1024))
		return string(reference), err
	case http.StatusPaymentRequired:
		return "", ringactor.Refuse("declined", "the card was declined")
	}
	return "", fmt.Errorf("the backend answers %s", res.Status)
}

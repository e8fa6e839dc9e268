package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// payments is the client of the payment service. Its methods are activities: they may block, and
// run again after an error, with the same id.
type payments struct {
	url    func() string
	client *http.Client
}

// kinds returns the kinds of a node that pays through p.
func (p *payments) kinds() []ringactor.Kind {
	return []ringactor.Kind{orders.With(ringactor.Activity(p.charge), ringactor.Activity(p.refund)), stock}
}

// charge has no limit of attempts. Only the service's answer tells whether an earlier attempt has
// taken the money, so it must go on until there is one, also for a cancelled order.
func (p *payments) charge(ctx context.Context, id string, m *Charge) (*Charged, error) {
	charged := &Charged{}
	status, err := p.post(ctx, "/charges", id, m, charged)
	if status == http.StatusPaymentRequired {
		return nil, ringactor.Refuse("declined", "%v", err)
	}
	return charged, err
}

// refund never gives up. If it keeps failing, operators see that.
func (p *payments) refund(ctx context.Context, id string, m *Refund) (*Refunded, error) {
	refunded := &Refunded{}
	_, err := p.post(ctx, "/refunds", id, m, refunded)
	return refunded, err
}

func (p *payments) post(ctx context.Context, path, id string, in, out proto.Message) (status int, err error) {
	body, err := protojson.Marshal(in)
	if err != nil {
		return 0, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, p.url()+path, bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", id) // so a repeated attempt has no further effect
	res, err := p.client.Do(request)
	if err != nil {
		return 0, err
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode != http.StatusOK {
		return res.StatusCode, fmt.Errorf("the payment service answers %s", res.Status)
	}
	if body, err = io.ReadAll(io.LimitReader(res.Body, 1<<20)); err != nil {
		return res.StatusCode, err
	}
	return res.StatusCode, protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(body, out)
}

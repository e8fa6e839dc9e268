package client

import (
	"context"
	"net/http"
	"net/url"
	"reflect"

	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

// Operations declares the operations of the admin API, for the client, the server and the OpenAPI document.
// Apps don't need it.
var Operations operations

// operations has one method for each operation. The method's name is also the operationId.
type operations struct{}

type (
	spec      = operation.Spec
	parameter = operation.Parameter
	none      = operation.None
)

// declare isn't inlined, which keeps the compiler from copying a declaration into each of its callers.
//
//go:noinline
func declare(s spec) *spec { return &s }

// Invoke sends the request of an operation, with one value in path for each of its wildcards. Apps don't need it,
// because the methods of [Client] call it.
//
//go:noinline
func Invoke[In, Out any](ctx context.Context, c *Client, op operation.Of[In, Out], body In, query url.Values, path ...string) (Out, error) {
	out, err := c.decoded(ctx, callOf(op.Spec, query, path...).with(body), op.Out)
	return out.(Out), err
}

// prepared is a call that knows the type of its answer. It can be adjusted before it is sent.
type prepared[Out any] struct{ call }

func prepare[In, Out any](op operation.Of[In, Out], body In, query url.Values, path ...string) prepared[Out] {
	return prepared[Out]{callOf(op.Spec, query, path...).with(body)}
}

func (r prepared[Out]) send(ctx context.Context, c *Client) (nothing Out, _ error) {
	out, err := c.decoded(ctx, r.call, nothing)
	return out.(Out), err
}

// decoded sends a call, and returns its answer as a pointer of the same type as the nil pointer nothing.
func (n *nodes) decoded(ctx context.Context, r call, nothing any) (any, error) {
	if _, empty := nothing.(none); empty {
		return nothing, n.do(ctx, r, nil)
	}
	out := reflect.New(reflect.TypeOf(nothing).Elem()).Interface()
	if err := n.do(ctx, r, out); err != nil {
		return nothing, err
	}
	return out, nil
}

func (r call) with(body any) call {
	if _, empty := body.(none); !empty {
		r.body = body
	}
	return r
}

func callOf(op *spec, query url.Values, values ...string) call {
	method, path := op.Target(values...)
	return call{method: method, path: path, query: query, write: method != http.MethodGet, slow: op.Slow}
}

// errorOf returns the outcome of an operation whose answer has no body.
func errorOf(_ none, err error) error { return err }

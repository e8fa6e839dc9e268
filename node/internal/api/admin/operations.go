package admin

import (
	"net/http"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

var api = client.Operations

// none is the result of a handler whose answer has no body.
type none = operation.None

// route joins a declared operation with its handler. The functions below make routes, and let the compiler check
// the handler against the operation's types. Inlining them would copy their closures for each route.
type route struct {
	*operation.Spec
	serve handler
	body  bodyWeight
}

// handler answers a request. If it returns an error, it has not written an answer yet.
type handler func(w http.ResponseWriter, r *http.Request) error

// answerer returns the body of an answer. It may set headers, but writes nothing.
type answerer[Out any] = func(w http.ResponseWriter, r *http.Request) (Out, error)

// answers serves an operation whose request has no JSON body.
//
//go:noinline
func answers[Out any](op operation.Of[none, Out], answer answerer[Out]) route {
	return writes(op.Spec, func(w http.ResponseWriter, r *http.Request) error {
		out, err := answer(w, r)
		return respond(w, op.Spec, out, err)
	})
}

// accepts serves an operation whose request has a JSON body. The handler calls decode, so it can refuse a request
// without reading the body.
//
//go:noinline
func accepts[In, Out any](op operation.Of[In, Out], answer func(w http.ResponseWriter, r *http.Request, decode func(In) error) (Out, error)) route {
	return route{Spec: op.Spec, body: jsonBody, serve: func(w http.ResponseWriter, r *http.Request) error {
		out, err := answer(w, r, func(in In) error { return decodeBody(w, r, in) })
		return respond(w, op.Spec, out, err)
	}}
}

// writes serves an operation whose handler writes the answer itself: a stream, a file, or the answer of ringactor.Handler.
func writes(op *operation.Spec, serve handler) route {
	r := route{Spec: op, serve: serve}
	switch op.Upload {
	case operation.Lines:
		r.body = linesBody
	case operation.Bytes:
		r.body = streamedBody
	}
	return r
}

// passes serves an operation whose JSON body ringactor.Handler reads.
func passes(op *operation.Spec, serve handler, body bodyWeight) route {
	return route{Spec: op, serve: serve, body: body}
}

func decodeBody(w http.ResponseWriter, r *http.Request, in any) error {
	if _, isTxn := in.(*coordwire.Txn); isTxn {
		return decodeUpTo(w, r, coordwire.MaxTxnBytes, in)
	}
	return decodeUpTo(w, r, maxBody, in)
}

// respond writes a handler's result, unless the handler has failed.
func respond(w http.ResponseWriter, op *operation.Spec, out any, err error) error {
	if err != nil {
		return err
	}
	if _, empty := out.(none); empty {
		w.WriteHeader(http.StatusNoContent)
		return nil
	}
	status := http.StatusOK
	if p, ok := out.(operation.Provisional); ok && p.IsPending() {
		status = http.StatusAccepted
	} else if op.Creates {
		status = http.StatusCreated
	}
	_, ofKind := permissions[op.Needs]
	return writeJSON(w, status, out, !ofKind) // escapes would change the states in an export
}

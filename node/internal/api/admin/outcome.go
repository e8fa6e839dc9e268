package admin

import (
	"fmt"
	"net/http"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
)

// All codes with the status 503 promise that a request has had no effect, so clients repeat it at the next node. An error
// speaks only for its own step. A handler that changes several things therefore passes its errors through one of these
// functions. Their results have no Cause, which could match an error that makes the same promise.

// afterEffect returns the error of a step that follows a change. done says what has changed. A nil error stays nil.
func afterEffect(done string, err error) error {
	if err == nil {
		return nil
	}
	message := fmt.Sprintf("%s, but the rest of the request has failed: %v", done, backend.APIError(err))
	return &client.Error{Code: client.CodeUnknownOutcome, Message: message}
}

// inSteps returns the error of a call that changes several things, doesn't say how far it has got, and is safe to repeat.
// A refusal of the request keeps its code.
func inSteps(err error) error {
	if err == nil {
		return nil
	}
	e := backend.APIError(err)
	if e.Code.HTTPStatus() != http.StatusServiceUnavailable && e.Code != client.CodeLimitExceeded {
		return err
	}
	message := fmt.Sprintf("the request may have taken effect in part, so repeat it; one of its steps ended with: %v", e)
	return &client.Error{Code: client.CodeUnknownOutcome, Message: message}
}

package client

import (
	"context"
	"encoding/json"
	"fmt"
	"time"
	"unicode/utf8"
)

// Transaction gives up to 16 keys of durable kinds one exposed message each.
type Transaction struct {
	Steps []Step
	// RequestID and Wait are as in [Call]. Repeat a transaction with the same keys, because one of them keeps the id.
	RequestID string
	Wait      time.Duration
}

// Step is one message of a transaction. Its fields are those of [Call].
type Step struct {
	Kind    string `json:"kind"`
	Key     string `json:"key" jsonschema:"minLength=1,maxLength=1024"`
	Message string `json:"message"` // the name of an exposed message
	// The message. /v1/kinds/openapi.json has its schema.
	Body json.RawMessage `json:"body"`
}

type transactionSteps struct {
	Steps []Step `json:"steps" jsonschema:"minItems=1,maxItems=16"`
}

type transactionResults struct {
	Results []json.RawMessage `json:"results"`
}

// Transact lets all steps take effect or none, and returns their replies in the order of the steps. It goes from node
// to node as [Client.Call] does, and has the same errors.
func (c *Client) Transact(ctx context.Context, t Transaction) ([]json.RawMessage, error) {
	steps := make([]Step, len(t.Steps))
	for i, s := range t.Steps {
		if err := (Call{Kind: s.Kind, Key: s.Key, Message: s.Message, RequestID: t.RequestID, Wait: t.Wait}).check(); err != nil {
			return nil, err
		}
		if !utf8.ValidString(s.Key) { // package json would make another key of it
			return nil, &Error{Code: CodeInvalid, Message: fmt.Sprintf("the key %.100q is not UTF-8", s.Key)}
		}
		if steps[i] = s; len(s.Body) == 0 {
			steps[i].Body = json.RawMessage("{}")
		}
	}
	body, err := json.Marshal(transactionSteps{steps})
	if err != nil {
		return nil, &Error{Code: CodeInvalid, Message: fmt.Sprintf("the body of a step is no JSON: %v", err)}
	}
	reply, err := c.post(ctx, callOf(Operations.Transact().Spec, nil), Call{Body: body, RequestID: t.RequestID, Wait: t.Wait})
	if err != nil && reply == nil {
		return nil, err
	}
	var answer transactionResults
	if json.Unmarshal(reply, &answer) != nil || len(answer.Results) != len(steps) {
		return nil, &Error{Code: CodeInternal, Message: "the transaction has taken effect, but the node's answer doesn't have the replies of its steps"}
	}
	return answer.Results, err // nil or CodeRequestIDReused
}

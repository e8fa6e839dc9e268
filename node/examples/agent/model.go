package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// modelLimit is what the model's provider allows the whole cluster. Operators can change it while the app runs.
var modelLimit = ringactor.Limit("model", ringactor.Running(8), ringactor.Rate(60, time.Minute), ringactor.PerTenant(2))

// prompt asks the model to continue after the words that it has written so far.
type prompt struct {
	Lines []*Line  `json:"lines"`
	SoFar []string `json:"soFar"`
}

// chunk is one line of the model's response: a word, a tool call, or the end.
type chunk struct {
	Word string `json:"word,omitempty"`
	Tool string `json:"tool,omitempty"`
	Done bool   `json:"done,omitempty"`
}

// model streams the response to a prompt. An error ends the stream.
type model func(context.Context, prompt) iter.Seq2[chunk, error]

func (m model) kind() ringactor.Kind {
	return sessions.With(
		ringactor.Activity(m.generate, ringactor.Under(modelLimit), ringactor.AttemptTimeout(5*time.Minute), ringactor.Backoff(200*time.Millisecond, 10*time.Second)),
		ringactor.Activity(useTool))
}

// generate shows each word to the session's watchers as it comes. After a crash it continues from the
// words that it has saved, instead of paying for them again.
func (m model) generate(ctx context.Context, _ string, g *Generate) (*Generated, error) {
	a := ringactor.ActivityOf(ctx)
	saved, _ := a.LastProgress.(*Generated)
	out := &Generated{Words: saved.GetWords()}
	for c, err := range m(ctx, prompt{Lines: g.Lines, SoFar: out.Words}) {
		if err != nil || c.Done {
			out.Tool = c.Tool
			return out, err
		}
		token := &Token{Step: g.Step, Index: uint32(len(out.Words)), Word: c.Word} //nolint:gosec // progress is limited to 256 KiB
		out.Words = append(out.Words, c.Word)
		if err := a.Emit(ctx, token); err != nil {
			return nil, err
		}
		if err := a.Progress(ctx, out); err != nil {
			return nil, err
		}
	}
	return nil, errors.New("the model's response has ended early")
}

// useTool only pretends. A real tool would pass the id on as an idempotency key, because it may run twice.
func useTool(_ context.Context, id string, m *UseTool) (*Line, error) {
	return &Line{Role: "tool", Text: fmt.Sprintf("%s: done, receipt %.8s", m.Tool, id)}, nil
}

// overHTTP returns the model that a server has. Its response has one chunk in each line.
func overHTTP(url func() string) model {
	return func(ctx context.Context, p prompt) iter.Seq2[chunk, error] {
		return func(yield func(chunk, error) bool) {
			response, err := post(ctx, url(), p)
			if err != nil {
				yield(chunk{}, err)
				return
			}
			defer func() { _ = response.Body.Close() }()
			for lines := json.NewDecoder(response.Body); ; {
				var c chunk
				if err := lines.Decode(&c); !yield(c, err) || err != nil {
					return
				}
			}
		}
	}
}

func post(ctx context.Context, url string, p prompt) (*http.Response, error) {
	body, _ := json.Marshal(p) // it has only texts
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("User-Agent", fmt.Sprint("agent-node/", ringactor.ActivityOf(ctx).Node))
	response, err := http.DefaultClient.Do(request)
	if err == nil && response.StatusCode != http.StatusOK {
		return nil, errors.Join(fmt.Errorf("the model's server answers %s", response.Status), response.Body.Close())
	}
	return response, err
}

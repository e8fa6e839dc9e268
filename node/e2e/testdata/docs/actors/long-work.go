package page

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

var complete func(ctx context.Context, prompt, soFar string) iter.Seq[string]

// insert: type Draft
// insert: var words
// insert: var llm

func init() {
	// insert: drafts.With(
	validate(kind)
}

func _(id string) {
	// insert: context.WithTimeout(
	use(text, err)
}

func _(t *ringactor.Turn, prompt, user string) {
	// insert: ringactor.Tenant(
}

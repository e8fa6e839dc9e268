package page

import (
	"context"
	"errors"
	"iter"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/e2e/testdata/docs/pb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

var drafts = ringactor.Durable("draft", handleDraft)

var complete func(ctx context.Context, prompt, soFar string) iter.Seq[string]

// insert: func handleDraft(
// insert: func generate(
// insert: var llm

func init() {
	// insert: drafts.With(
	validate(kind)
}

func _(id string) {
	// insert: context.WithTimeout(
	use(draft, err)
}

func _(t *ringactor.Turn, user string) {
	// insert: ringactor.Tenant(
}

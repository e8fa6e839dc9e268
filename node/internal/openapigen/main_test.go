package main

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

func TestDocumentIsCurrent(t *testing.T) {
	want, err := generate()
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(target)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("node/internal/api/admin/openapi.yaml is out of date: run %q", command)
	}
}

// Error has the name of a schema that every document contains.
type Error struct{}

// twoRoutes declares two operations.
type twoRoutes [2]string

func (r twoRoutes) First() (op operation.Of[operation.None, *Error]) {
	op.Spec = &operation.Spec{Route: r[0], Summary: "First.", Answer: "Done."}
	return op
}

func (r twoRoutes) Second() (op operation.Of[operation.None, operation.None]) {
	op.Spec = &operation.Spec{Route: r[1], Summary: "Second.", Answer: "Done."}
	return op
}

func TestFaultyDeclarationsAreRefused(t *testing.T) {
	for routes, want := range map[twoRoutes]string{
		{"GET /v1/a", "GET /v1/a"}:   "declared twice",
		{"GET /v1/a", "GET /v1/{b}"}: "a parameter for each wildcard",
		{"GET /v1/a", "PUT /v1/a"}:   "another schema is called Error",
	} {
		if _, err := newDocument(routes); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", routes, err, want)
		}
	}
}

package page

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

type Payments struct{}

func kinds(*Payments) []ringactor.Kind { return nil }

// insert: func TestSchema(

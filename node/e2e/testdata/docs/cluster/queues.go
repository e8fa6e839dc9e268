package page

import (
	"context"
	"errors"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

// insert: var mailer

func send(context.Context, string) error { return nil }

func init() { validate(mailer) }

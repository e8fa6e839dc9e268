package bundlelog_test

import (
	"fmt"
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/hupe1980/rivven-cluster/node/internal/health/bundlelog"
)

func ExampleLines() {
	core, _ := observer.New(zap.InfoLevel)
	var lines bundlelog.Lines
	lines.Follow(zap.New(core)).Named("durable").Error("the handler panicked", zap.String("key", "ann@example.com"))
	_, line, _ := strings.Cut(string(lines.Bytes()), `"msg":`)
	fmt.Print(line)
	// Output: "the handler panicked","key":"(omitted)"}
}

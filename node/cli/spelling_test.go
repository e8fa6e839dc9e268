package cli_test

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/node/cli"
)

func ExampleParseTime() {
	now := time.Date(2026, time.December, 26, 6, 0, 0, 0, time.UTC)
	fmt.Println(cli.ParseTime("1d12h", now))
	fmt.Println(cli.ParseTime("2026-12-24 18:00:00", now))
	// Output:
	// 2026-12-24 18:00:00 +0000 UTC <nil>
	// 2026-12-24 18:00:00 +0000 UTC <nil>
}

//go:build long

package e2e

import (
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// feedsEnvironment makes the test program a node with one actor for each of so many partitions. Its argument is its configuration.
const feedsEnvironment = "E2E_FEEDS"

func runFeeds(partitions string) {
	count, err := strconv.ParseUint(partitions, 10, 32)
	if err != nil {
		log.Fatal(err)
	}
	runKind(os.Args[1], ringactor.PerPartition("feed", uint32(count), actor.PropsFromFunc(func(ctx actor.Context) {
		switch id := ringactor.IdentityOf(ctx); ctx.Message().(type) {
		case *actor.Started:
			fmt.Println("feed", id.Partition, id.Token, "starts", time.Now().UnixNano())
		case *actor.Stopped:
			fmt.Println("feed", id.Partition, id.Token, "stops", time.Now().UnixNano())
		}
	})))
}

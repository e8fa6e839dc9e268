// Command openlogs opens the logs in the folder "events" of a data directory, and prints where each ends or why it is
// refused. Tests compile it with earlier releases.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func main() {
	ctx, files, host := context.Background(), topiclog.Files("events"), topic.Host{Node: 1, DataDir: os.Args[1]}
	keys, err := files.List(ctx, host)
	if err != nil {
		log.Fatal(err)
	}
	for _, key := range keys {
		opened, err := files.Open(ctx, host, key, 99)
		if err != nil {
			fmt.Println("refused:", err)
			continue
		}
		_, end := opened.Bounds()
		fmt.Println("ends at", end.Offset)
		if err := opened.Close(); err != nil {
			log.Fatal(err)
		}
	}
}

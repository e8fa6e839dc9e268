// Command rivven-node runs a node of a rivven cluster, and asks running ones; package cli documents it.
package main

import (
	"github.com/hupe1980/rivven-cluster/node/cli"
	_ "github.com/hupe1980/rivven-cluster/node/kafka" // the server for Kafka's clients, which kafka.bind_address switches on
)

func main() { cli.MainWith(cli.App{Name: "rivven-node"}) }

package main

import _ "github.com/hupe1980/rivven-cluster/node/kafka" // unlike rivven-node, this program can serve Kafka's clients with a shifted clock

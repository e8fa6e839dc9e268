package client_test

import "github.com/hupe1980/rivven-cluster/node/client"

// Programs may write this released struct as an unkeyed literal. The local name keeps go vet from objecting.
type unkeyedTopic client.CreateTopic

var _ = unkeyedTopic{"orders", 8, 3}

package enroll_test

import (
	"fmt"
	"log"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/api/enroll"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// The operator's program leaves the certificate of node 4 with a running node, and the new machine fetches it with the token.
func Example() {
	ca, err := certs.NewCA("prod", time.Now(), 0)
	if err != nil {
		log.Fatal(err)
	}
	pair, err := ca.IssueNode(4, time.Now(), 0)
	if err != nil {
		log.Fatal(err)
	}
	certificate, key, err := certs.EncodeNode(pair)
	if err != nil {
		log.Fatal(err)
	}
	token := enroll.NewJoinToken(4, "https://node1:9094", ca.Certificate)
	sealed, err := token.Seal(enroll.Bundle{CA: ca.CertificatePEM(), Certificate: certificate, Key: key})
	if err != nil {
		log.Fatal(err)
	}
	var bundles enroll.Bundles // of node 1
	if err := bundles.Put(token.ID(), sealed, time.Now(), time.Hour); err != nil {
		log.Fatal(err)
	}

	received, err := enroll.ParseJoinToken(token.String()) // on the new machine
	if err != nil {
		log.Fatal(err)
	}
	sealed, ok := bundles.Take(received.ID(), time.Now())
	_, err = received.Open(sealed)
	fmt.Println(received.NodeID, received.Server, ok, err)
	_, ok = bundles.Take(received.ID(), time.Now())
	fmt.Println(ok)
	// Output:
	// 4 https://node1:9094 true <nil>
	// false
}

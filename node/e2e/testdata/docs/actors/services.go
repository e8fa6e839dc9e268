package page

import (
	"crypto/tls"
	"crypto/x509"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var carts = ringactor.Define[[]string]("cart")

var add = ringactor.Handle(carts, "Add", func(*ringactor.Turn, *[]string, string) (int, error) { return 0, nil }).Expose()

// insert: var checkout

func checkOut(*workflow.Run, string) (string, error) { return "", nil }

func _(token string, clusterCA *x509.CertPool) error {
	// insert: client.New(
	// insert: add.Request(
	use(count, receipt)
	return err
}

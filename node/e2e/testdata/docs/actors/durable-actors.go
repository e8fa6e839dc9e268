package page

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// insert: type Account

func init() { validate(accounts.Kind) }

func _() {
	// insert: "ann", 300)
	use(balance, err)
}

func _(id string) {
	// insert: WithRequestID(
	use(balance, err)
}

func _(t *ringactor.Turn, expire *ringactor.Method[Account, struct{}, struct{}]) {
	// insert: t.Remind(
}

package page

import (
	"fmt"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

type User struct{ Email string }

type Order struct {
	Buyer, Seller string
	Cents         int
}

var users = ringactor.Define[User]("user")

var signUp = ringactor.Handle(users, "SignUp", func(_ *ringactor.Turn, _ *User, u User) (User, error) { return u, nil })

// insert: type Account
// insert: var byEmail

func init() { validate(accounts.Kind, users.Kind) }

func _() error {
	// insert: ringactor.Transact(ctx, n, add.On(
	// insert: ann, bob :=
	return err
}

func _() error {
	// insert: TransactWithID(
	return err
}

func _(w *workflow.Run, o Order) error {
	// insert: workflow.Transact(
	return err
}

func _() {
	// insert: signUp.Request(
	use(key)
}

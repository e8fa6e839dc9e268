package ringactor_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

func Example() {
	type Cart struct{ Items []string }
	carts := ringactor.Define[Cart]("cart")
	add := ringactor.Handle(carts, "Add", func(_ *ringactor.Turn, cart *Cart, item string) (int, error) {
		cart.Items = append(cart.Items, item)
		return len(cart.Items), nil
	})
	// A test passes its *testing.T to the harness. A program uses its node instead.
	ctx, n := context.Background(), ringactor.NewHarness(printing{}, carts.Kind)

	fmt.Println(add.Request(ctx, n, "user-42", "tea"))
	fmt.Println(add.Request(ctx, n, "user-42", "milk"))
	// Output:
	// 1 <nil>
	// 2 <nil>
}

type Purse struct{ Cents int }

var (
	purses = ringactor.Define[Purse]("purse")

	adjustPurse = ringactor.Handle(purses, "Adjust", func(_ *ringactor.Turn, p *Purse, cents int) (int, error) {
		if p.Cents+cents < 0 {
			return 0, ringactor.Refuse("overdraft", "only %d cents are left", p.Cents)
		}
		p.Cents += cents
		return p.Cents, nil
	}).Expose()
)

func ExampleRefusalReason() {
	ctx, n := context.Background(), ringactor.NewHarness(printing{}, purses.Kind)

	_, err := adjustPurse.Request(ctx, n, "ann", -5)
	fmt.Println(errors.Is(err, ringactor.ErrRefused), ringactor.RefusalReason(err))
	// Output: true overdraft
}

func ExampleWithRequestID() {
	ctx, n := context.Background(), ringactor.NewHarness(printing{}, purses.Kind)

	for range 2 {
		fmt.Println(adjustPurse.Request(ctx, n, "ann", 100, ringactor.WithRequestID("payment-7")))
	}
	// Output:
	// 100 <nil>
	// 100 <nil>
}

func ExampleTransact() {
	ctx, n := context.Background(), ringactor.NewHarness(printing{}, purses.Kind)
	_, _ = adjustPurse.Request(ctx, n, "ann", 100)

	// Ann can't pay this much, so Bob gets nothing.
	err := ringactor.Transact(ctx, n, adjustPurse.On("ann", -500), adjustPurse.On("bob", 500))
	fmt.Println(ringactor.RefusalReason(err))

	ann, bob := adjustPurse.On("ann", -30), adjustPurse.On("bob", 30)
	err = ringactor.Transact(ctx, n, ann, bob)
	fmt.Println(ann.Result(), bob.Result(), err)
	// Output:
	// overdraft
	// 70 30 <nil>
}

func ExampleTyped_Scan() {
	ctx, n := context.Background(), ringactor.NewHarness(printing{}, purses.Kind)
	for _, key := range []string{"eu/bob", "us/eve", "eu/ann"} {
		_, _ = adjustPurse.Request(ctx, n, key, 10)
	}

	for purse, err := range purses.Scan(ctx, n, ringactor.Prefix("eu/")) {
		fmt.Println(purse.Key, purse.State.Cents, err)
	}
	// Output:
	// eu/ann 10 <nil>
	// eu/bob 10 <nil>
}

func ExampleHandler() {
	handler := ringactor.Handler(ringactor.NewHarness(printing{}, purses.Kind), purses.Kind)

	request := httptest.NewRequestWithContext(context.Background(), http.MethodPost, "/v1/kinds/purse/keys/ann/Adjust", strings.NewReader("25"))
	request.Header.Set("Content-Type", "application/json")
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, request)
	fmt.Println(response.Code, response.Body)
	// Output: 200 25
}

func ExampleUnique() {
	type User struct{ Email string }
	users := ringactor.Define[User]("subscriber")
	byEmail := ringactor.Unique(users, "email", func(u *User) string { return u.Email })
	setEmail := ringactor.Handle(users, "SetEmail", func(_ *ringactor.Turn, u *User, email string) (struct{}, error) {
		u.Email = email
		return struct{}{}, nil
	})
	ctx, n := context.Background(), ringactor.NewHarness(printing{}, users.Kind)

	_, _ = setEmail.Request(ctx, n, "u-1", "ann@example.com")
	_, err := setEmail.Request(ctx, n, "u-2", "ann@example.com")
	fmt.Println(byEmail.Violated(err))
	fmt.Println(byEmail.Lookup(ctx, n, "ann@example.com"))
	// Output:
	// true
	// u-1 <nil>
}

func ExampleDefineItems() {
	type Room struct{ Posted uint64 }
	rooms := ringactor.Define[Room]("lounge")
	lines := ringactor.DefineItems[uint64, string](rooms, "lines")
	post := ringactor.Handle(rooms, "Post", func(t *ringactor.Turn, room *Room, text string) (int, error) {
		room.Posted++
		lines.Put(t, room.Posted, text)
		return lines.Len(t), nil
	})
	read := ringactor.Handle(rooms, "Read", func(t *ringactor.Turn, _ *Room, first uint64) (texts []string, _ error) {
		for _, text := range lines.From(t, first) {
			texts = append(texts, text)
		}
		return texts, nil
	})
	ctx, n := context.Background(), ringactor.NewHarness(printing{}, rooms.Kind)

	for _, text := range []string{"one", "two", "three"} {
		_, _ = post.Request(ctx, n, "lobby", text)
	}
	fmt.Println(read.Request(ctx, n, "lobby", 2))
	// Output: [two three] <nil>
}

func ExampleDefineEvent() {
	type Parcel struct{ City string }
	parcels := ringactor.Define[Parcel]("parcel")
	arrived := ringactor.DefineEvent[string](parcels, "Arrived")
	move := ringactor.Handle(parcels, "Move", func(t *ringactor.Turn, p *Parcel, city string) (struct{}, error) {
		p.City = city
		arrived.Publish(t, city)
		return struct{}{}, nil
	})
	ctx, n := context.Background(), ringactor.NewHarness(printing{}, parcels.Kind)

	var cursor ringactor.Cursor
	for _, city := range []string{"Lyon", "Turin"} {
		_, _ = move.Request(ctx, n, "p-1", city)
		// In a harness the loop ends after the last event. On a node it waits for more.
		for event, err := range arrived.Watch(ctx, n, "p-1", ringactor.Since(cursor)) {
			fmt.Println(event.Value, err)
			cursor = event.Cursor()
		}
	}
	// Output:
	// Lyon <nil>
	// Turin <nil>
}

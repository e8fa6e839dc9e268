package fanout_test

import (
	"fmt"
	"strconv"

	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
)

func ExampleEach() {
	var open []func()
	fanout.Each([]string{"a", "b", "c"}, 2, func(node string, done func()) {
		fmt.Println("asking", node)
		open = append(open, done)
	}, func() { fmt.Println("all have answered") })
	for i := 0; i < len(open); i++ {
		fmt.Println("an answer arrives")
		open[i]()
	}
	// Output:
	// asking a
	// asking b
	// an answer arrives
	// asking c
	// an answer arrives
	// an answer arrives
	// all have answered
}

func ExampleWait() {
	texts, numbers := []string{"1", "two", "3"}, make([]int, 3)
	faults := fanout.Wait(len(texts), 2, func(i int) (err error) {
		numbers[i], err = strconv.Atoi(texts[i])
		return err
	})
	fmt.Println(numbers, faults)
	// Output: [1 0 3] [<nil> strconv.Atoi: parsing "two": invalid syntax <nil>]
}

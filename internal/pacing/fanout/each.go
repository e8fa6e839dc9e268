package fanout

// Each calls do for all items in their order, with at most limit of them open, and then calls then.
// do calls done once, in this turn of its actor or in a later one.
func Each[T any](items []T, limit int, do func(item T, done func()), then func()) {
	open, starting := 0, false
	var fill func()
	done := func() {
		if open--; !starting {
			fill()
		}
	}
	fill = func() {
		starting = true
		for open < limit && len(items) > 0 {
			item := items[0]
			items = items[1:]
			open++
			do(item, done)
		}
		starting = false
		if open == 0 {
			then()
		}
	}
	fill()
}

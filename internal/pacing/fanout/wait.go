package fanout

import "sync"

// Wait calls do for 0 to n-1 on up to limit goroutines, and returns the error of each call. A single
// call runs on the caller's goroutine, so a simulated task may make it.
func Wait(n, limit int, do func(i int) error) []error {
	if n == 1 {
		return []error{do(0)}
	}
	faults := make([]error, n)
	slots := make(chan struct{}, limit)
	var all sync.WaitGroup
	for i := range n {
		slots <- struct{}{}
		all.Go(func() {
			faults[i] = do(i)
			<-slots
		})
	}
	all.Wait()
	return faults
}

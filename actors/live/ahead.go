package live

import "github.com/asynkron/protoactor-go/actor"

// Ahead begins a blocking call whose result is needed later, and returns a function that waits for
// that result. If a simulation runs the system, f runs before Ahead returns.
func Ahead[T any](as *actor.ActorSystem, f func() (T, error)) (wait func() (T, error)) {
	var result T
	var err error
	done := make(chan struct{})
	run := func() {
		defer close(done)
		result, err = f()
	}
	if simulationOf(as) != nil {
		run()
	} else {
		go run()
	}
	return func() (T, error) {
		<-done
		return result, err
	}
}

package live

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// await waits until a number of workers are idle.
func (p *workers) await(idle int) {
	for n := -1; n != idle; runtime.Gosched() {
		p.mu.Lock()
		n = len(p.idle)
		p.mu.Unlock()
	}
}

func TestWorkersRunConcurrently(t *testing.T) {
	p, stop := &workers{keep: time.Hour}, make(chan struct{})
	var running, done sync.WaitGroup
	for range 2 {
		for range 50 {
			running.Add(1)
			done.Add(1)
			p.Schedule(func() {
				running.Done()
				<-stop
				done.Done()
			})
		}
		running.Wait() // all at once, though none has ended
	}
	close(stop)
	done.Wait()
}

func TestIdleWorkersAreSwept(t *testing.T) {
	p := &workers{keep: time.Hour}
	var both, done sync.WaitGroup
	both.Add(2)
	done.Add(2)
	for range 2 {
		p.Schedule(func() {
			both.Done()
			both.Wait()
			done.Done()
		})
	}
	done.Wait()
	p.await(2)
	p.sweep() // all were busy since the last one
	p.await(2)
	ran := make(chan struct{})
	p.Schedule(func() { close(ran) })
	await.Value(t, ran)
	p.await(2)
	p.sweep() // one was needed, the other was not
	p.await(1)
	p.sweep()
	p.await(0)
	if p.sweeper != nil {
		t.Fatal("the sweeper still runs although there are no workers")
	}
	again := make(chan struct{})
	p.Schedule(func() { close(again) })
	await.Value(t, again)
}

func TestFewWorkersRunManyActors(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	p := &workers{keep: time.Hour}
	var done sync.WaitGroup
	for range 1000 {
		done.Add(1)
		p.Schedule(done.Done)
	}
	done.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) > 100 {
		t.Errorf("%d workers ran 1000 functions that don't block", len(p.idle))
	}
}

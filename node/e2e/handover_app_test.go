//go:build long

package e2e

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// metersEnvironment makes the test program a node with slow actors, and with a sender of numbered messages. Its argument
// is its configuration. Its value names a file, whose content tells all senders what to do: "send", "flood",
// "block" or "rest". A number follows, which tells one order from the next.
const metersEnvironment = "E2E_METERS"

const (
	meterKeys = 96
	// meterWindow is how many messages a sender has under way to each key. All senders together keep a backlog of
	// several seconds.
	meterWindow = 50
	// meterMailbox has room for the windows of all senders. One of six partitions has 23 keys, and a process that stops
	// leaves its last windows in the mailboxes. So the 25 processes of the rolling restarts may have 28,750 messages there.
	meterMailbox = 30_000
	floodPerKey  = 1250
)

var meterKind = ringactor.PerPartition("meter", 12, actor.PropsFromProducer(func() actor.Actor { return &meterActor{} }),
	ringactor.Resizable(), ringactor.StopTimeout(5*time.Second), ringactor.MailboxLimit(meterMailbox))

// numbers are consecutive messages of one sender to one key. A sender is a process.
type numbers struct {
	sender, key int
	first, last int
}

func (n numbers) String() string { return fmt.Sprint(n.sender, n.key, n.first, n.last) }

func parseNumbers(text string) (n numbers) {
	_, _ = fmt.Sscan(text, &n.sender, &n.key, &n.first, &n.last)
	return n
}

// meterActor prints what it has handled when it stops.
type meterActor struct {
	runs   []*numbers
	latest map[[2]int]*numbers
	count  int
}

func (a *meterActor) Receive(ctx actor.Context) {
	id := ringactor.IdentityOf(ctx)
	switch m := ctx.Message().(type) {
	case *actor.Started:
		a.latest = map[[2]int]*numbers{}
		for key := range meterKeys {
			if id.Owns(fmt.Sprint(key)) {
				fmt.Println("owns", id.Token, key)
			}
		}
	case *actor.Stopping:
		for _, run := range a.runs {
			fmt.Println("handled", id.Token, run)
		}
	case *emptypb.Empty:
		ctx.Respond(m)
	case *wrapperspb.BoolValue:
		fmt.Println("blocks")
		select {}
	case *wrapperspb.StringValue:
		n := parseNumbers(m.GetValue())
		if run := a.latest[[2]int{n.sender, n.key}]; run != nil && run.last+1 == n.first {
			run.last++
		} else {
			a.runs = append(a.runs, &n)
			a.latest[[2]int{n.sender, n.key}] = &n
		}
		if a.count++; a.count%10 == 0 {
			<-time.After(12 * time.Millisecond) // the actor's work
		}
	}
}

func runMeters(orders string) {
	cfg, err := config.Load(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	system := actor.NewActorSystem()
	var dead sync.Map // a line for each would exceed what the test keeps of the output
	system.EventStream.Subscribe(func(event any) {
		if letter, ok := event.(*ringactor.DeadLetter); ok {
			text, _ := letter.Message.(*wrapperspb.StringValue)
			dead.Store(parseNumbers(text.GetValue()), letter.Err)
		}
	})
	n, err := node.Start(ctx, system, cfg, node.WithKinds(meterKind), node.WithLogger(zap.Must(zap.NewProduction())))
	if err != nil {
		log.Fatal(err)
	}
	var senders sync.WaitGroup
	var total atomic.Int64
	for key := range meterKeys {
		senders.Go(func() { sendNumbers(ctx, n, orders, key, &total) })
	}
	senders.Wait()
	began := time.Now()
	err = n.Shutdown(context.Background())
	fmt.Println("shutdown took", time.Since(began).Round(time.Millisecond))
	writeDeadLetters(&dead, fmt.Sprint(orders, ".dead.", os.Getpid()))
	if err != nil {
		log.Fatal(err)
	}
}

// sendNumbers follows its orders until ctx ends. A request after each window tells it when that was handled.
func sendNumbers(ctx context.Context, n *node.Node, orders string, key int, total *atomic.Int64) {
	sent, last := 0, ""
	for ctx.Err() == nil {
		text, _ := os.ReadFile(orders)
		order, _, _ := strings.Cut(string(text), " ")
		count := 0
		switch {
		case order == "send":
			count = meterWindow
		case string(text) == last || order == "":
			<-time.After(200 * time.Millisecond)
			continue
		case order == "flood":
			count = floodPerKey
		case order == "block" && key == 0:
			n.System().Root.Send(meterKind.PID("0"), wrapperspb.Bool(true))
		}
		last = string(text)
		for range count {
			sent++
			n.System().Root.Send(meterKind.PID(fmt.Sprint(key)), wrapperspb.String(numbers{os.Getpid(), key, sent, sent}.String()))
			if total.Add(1)%1000 == 0 {
				fmt.Println("a thousand more")
			}
		}
		waiting, cancel := context.WithTimeout(ctx, 2*time.Minute)
		_, err := ringactor.Request[*emptypb.Empty](waiting, n, meterKind, fmt.Sprint(key), &emptypb.Empty{})
		cancel()
		if err != nil && ctx.Err() == nil {
			fmt.Println("request failed:", err)
			if order == "rest" {
				last = "" // it asks again
			}
			<-time.After(200 * time.Millisecond)
		} else if order == "rest" && err == nil {
			fmt.Println("rests", os.Getpid(), key)
		}
	}
	fmt.Println("sent", 0, numbers{os.Getpid(), key, 1, sent})
}

func writeDeadLetters(dead *sync.Map, path string) {
	var lines []byte
	dead.Range(func(n, why any) bool {
		lines = fmt.Appendln(lines, n, why)
		return true
	})
	if err := os.WriteFile(path, lines, 0o600); err != nil {
		log.Fatal(err)
	}
}

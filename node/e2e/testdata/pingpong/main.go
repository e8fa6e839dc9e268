// Pingpong starts the remote as the manual does, and prints each second how many of its peers answer.
package main

import (
	"flag"
	"fmt"
	"log"
	"net/netip"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

func main() {
	address := flag.String("address", "", "the ip:port of this node; the arguments are those of its peers")
	flag.Parse()
	own, system := netip.MustParseAddrPort(*address), actor.NewActorSystem()
	tls := certs.FromFiles("tls/ca.pem", "tls/node.pem", "tls/node.key")
	if err := remote.NewRemote(system, remote.Configure(own.Addr().String(), int(own.Port()), remote.WithTLS(tls))).Start(); err != nil {
		log.Fatal(err)
	}
	_, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		if ball, ok := ctx.Message().(*wrapperspb.Int32Value); ok {
			ctx.Respond(ball)
		}
	}), "wall")
	for range time.Tick(time.Second) {
		answers := 0
		for _, peer := range flag.Args() {
			if system.Root.RequestFuture(actor.NewPID(peer, "wall"), wrapperspb.Int32(1), time.Second).Wait() == nil {
				answers++
			}
		}
		fmt.Println(answers, "answers", err)
	}
}

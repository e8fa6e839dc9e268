package wire_test

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/swimactor/swim"
	"github.com/hupe1980/rivven-cluster/swimactor/wire"
)

func Example() {
	message := wire.Encode(&swim.Ping{Seq: 7, Target: 2})
	b, err := proto.Marshal(message)
	if err != nil {
		fmt.Println(err)
		return
	}
	received := &wire.Message{}
	if err := proto.Unmarshal(b, received); err != nil {
		fmt.Println(err)
		return
	}
	ping := wire.Decode(received).(*swim.Ping)
	fmt.Println(ping.Seq, ping.Target)
	// Output: 7 2
}

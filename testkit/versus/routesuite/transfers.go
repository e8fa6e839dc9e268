package routesuite

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// transferKeys is the number of senders, and of receivers.
const transferKeys = 64

// transfer is like add, and also sends add to a random receiver. look changes nothing.
var (
	transfer = wrapperspb.Bool(true)
	look     = wrapperspb.Bool(false)
)

func receiver(i int) string { return fmt.Sprintf("receiver%d", i) }

// transfers is load with a transfer in each request. The time until the last one has arrived is
// added to the measured time, so that messages which pile up don't count.
func transfers(ctx context.Context, request ask, w runner.Window) (runner.Sample, error) {
	var sent atomic.Int64
	sample, err := load(ctx, func(ctx context.Context, key string, _ proto.Message) (int64, error) {
		number, err := request(ctx, key, transfer)
		if err == nil {
			sent.Add(1)
		}
		return number, err
	}, transferKeys, w)
	for ended := time.Now(); err == nil; {
		var arrived atomic.Int64
		err = runner.Together(transferKeys, func(i int) error {
			number, err := request(ctx, receiver(i), look)
			arrived.Add(number)
			return err
		})
		switch late := time.Since(ended); {
		case arrived.Load() == sent.Load():
			sample.Value *= w.Length.Seconds() / (w.Length + late).Seconds()
			return sample, err
		case arrived.Load() > sent.Load() || late > patience:
			err = fmt.Errorf("%d transfers were sent, and %d have arrived after %v", sent.Load(), arrived.Load(), late)
		}
	}
	return sample, err
}

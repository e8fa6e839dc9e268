package stored

import (
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// RunRef tells a run from the others that have had its id. It is the time of the start, which lasts through Continue
// and Retry. The empty RunRef stands for whichever run has the id now. It is stored.
type RunRef string

// RefAt returns the reference to the run that started at a time.
func RefAt(started time.Time) RunRef { return RunRef(strconv.FormatInt(started.UnixMilli(), 10)) }

// RefOfInput is for a caller that has started a run without getting an answer. It stands for any run with that input.
func RefOfInput(hash uint64) RunRef { return RunRef("input-" + strconv.FormatUint(hash, 16)) }

// HasReplaced reports whether the key has a run, but not the one that is meant.
func (s *State) HasReplaced(meant RunRef) bool {
	return meant != "" && s.Phase != "" && meant != RefAt(s.Started) && meant != RefOfInput(s.First)
}

// SeedFrom returns a number that is not 0, and that any reader of JSON keeps exactly.
func SeedFrom(random uint64) int64 { return int64(random>>11) | 1 }

// HashOf hashes the input of a step. The result is stored, and is never 0.
func HashOf(input []byte) uint32 { return max(uint32(xxhash.Sum64(input)>>32), 1) }

// EncodeInput returns the bytes by which the input of a step is measured and compared.
func EncodeInput(input proto.Message) ([]byte, error) {
	if value, ok := input.(*plain.Value); ok && len(value.JSON()) > 0 {
		return value.JSON(), nil
	}
	if t, ok := input.(*transactions.Transaction); ok {
		input = t.Bare()
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(input)
}

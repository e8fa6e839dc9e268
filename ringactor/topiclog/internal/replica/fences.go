package replica

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// maxFences limits the dispatchers that a replica remembers. There is one for each start of a node.
const maxFences = 1024

// fences keeps an append that its caller has given up from being stored after that caller's next one, which may have
// come through a relay or a new connection. It lists the highest fence of each dispatcher, the latest to rise last.
//
// A fence counts the appends that a dispatcher has given up. Say that append A leaves with the fence 3, is stuck in a
// cut link, and is given up. The next append, B, has the fence 4, and arrives through a relay. When A arrives after
// all, it is refused.
//
// The list needn't be stored or replicated, because only the leader of one epoch takes an attempt.
type fences []fence

type fence struct{ dispatcher, value uint64 }

// admit notes the fence of a request, and reports false if a request with a higher one has overtaken it.
func (fs *fences) admit(m *logpb.Request) bool {
	var highest uint64
	i := slices.IndexFunc(*fs, func(f fence) bool { return f.dispatcher == m.Dispatcher })
	if i >= 0 {
		highest = (*fs)[i].value
	}
	if m.Fence <= highest {
		return m.Fence == highest
	}
	if i >= 0 {
		*fs = slices.Delete(*fs, i, i+1)
	} else if len(*fs) == maxFences {
		*fs = slices.Delete(*fs, 0, 1)
	}
	*fs = append(*fs, fence{m.Dispatcher, m.Fence})
	return true
}

package vocabulary

import (
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hupe1980/rivven-cluster/internal/process/extension"
)

// maxCached limits the vocabularies of other programs. A deployment has two.
const maxCached = 16

// Cache has the vocabularies that the groups of a node share, so that it fetches each only once. It is safe for concurrent use.
type Cache struct {
	mu sync.Mutex
	// own was made when the registry had so many messages.
	own      *Vocabulary
	messages int
	others   []*Vocabulary
	// askAt is when a group may next ask for a vocabulary.
	askAt time.Duration
}

var slot = extension.NewSlot()

// CacheOf returns the cache of a node.
func CacheOf(system *actor.ActorSystem) *Cache {
	return extension.Get(system, slot, func() *Cache { return &Cache{} })
}

// Own returns the vocabulary of this program, or nil if that is too large. It notices types that are registered late.
func (c *Cache) Own() *Vocabulary {
	c.mu.Lock()
	defer c.mu.Unlock()
	if count := protoregistry.GlobalTypes.NumMessages(); count != c.messages {
		c.own = Of(protoregistry.GlobalTypes)
		c.messages = count
	}
	return c.own
}

// Find returns nil if the node doesn't have a vocabulary.
func (c *Cache) Find(digest uint64) *Vocabulary {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.own != nil && c.own.Digest == digest {
		return c.own
	}
	if i := slices.IndexFunc(c.others, func(v *Vocabulary) bool { return v.Digest == digest }); i >= 0 {
		return c.others[i]
	}
	return nil
}

// Add stores an encoded vocabulary, in place of the oldest if there are too many.
func (c *Cache) Add(encoded []byte) error {
	if c.Find(DigestOf(encoded)) != nil {
		return nil
	}
	v, err := Decode(encoded)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.others = append(c.others[max(len(c.others)+1-maxCached, 0):], v)
	return nil
}

// MayAsk lets one group of the node ask in each pause.
func (c *Cache) MayAsk(now, pause time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now < c.askAt {
		return false
	}
	c.askAt = now + pause
	return true
}

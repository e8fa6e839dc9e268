package oauth

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
)

const (
	// refreshInterval is how long a key that its issuer has withdrawn can still be accepted.
	refreshInterval = time.Minute
	// retryInterval replaces refreshInterval after a failure.
	retryInterval = 5 * time.Second
	// fetchPause is the least time between two fetches from one issuer, however many forged tokens arrive.
	fetchPause = time.Second
	// A token with an unknown key waits for at most waitTimeout, and at most maxWaiters do so at once.
	waitTimeout, maxWaiters = 5 * time.Second, 4096
)

// Config is what a [Verifier] needs.
type Config struct {
	// Audiences has the names of this cluster. A token must be meant for one of them.
	Audiences []string
	// CAFile has further CAs for the issuers' HTTPS. It may be empty.
	CAFile string
	// KeysFile is where the keys outlast a restart.
	KeysFile string
	Log      *zap.Logger
}

// A Verifier has the keys of the issuers that it follows, and asks no other. It is safe for concurrent use.
//
// An issuer's keys change only when a fetch succeeds. So a failure never removes a key, and the first success after a
// key's withdrawal does.
type Verifier struct {
	cfg   Config
	fetch func(ctx context.Context, issuer Issuer, caFile string) ([]jose.JSONWebKey, error)
	// ctx ends with Close, which waits for the goroutines in running.
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	waiters chan struct{}
	saved   *savedKeys

	mu      sync.Mutex
	issuers map[string]*issuer // by URL
}

// issuer has one goroutine that fetches its keys. Verifier.mu guards keys, fault and nextFetch.
type issuer struct {
	Issuer
	stop context.CancelFunc
	// wanted asks for a fetch before the next one is due.
	wanted chan struct{}

	keys []jose.JSONWebKey
	// fault is the error of the last fetch.
	fault error
	// nextFetch is closed at the end of a fetch that hasn't begun yet. One that is under way may have missed a new key.
	nextFetch chan struct{}
}

// NewVerifier returns a verifier that follows no issuer yet.
func NewVerifier(cfg Config) *Verifier {
	v := &Verifier{
		cfg:     cfg,
		fetch:   fetchKeys,
		waiters: make(chan struct{}, maxWaiters),
		saved:   openSavedKeys(cfg.KeysFile, cfg.Log),
		issuers: map[string]*issuer{},
	}
	v.ctx, v.cancel = context.WithCancel(context.Background())
	return v
}

// Close ends all fetches. The keys stay valid.
func (v *Verifier) Close() {
	v.mu.Lock()
	v.cancel()
	v.mu.Unlock()
	v.running.Wait()
}

// KeepOnly stops following all other issuers.
func (v *Verifier) KeepOnly(issuers []Issuer) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for url, i := range v.issuers {
		if !slices.Contains(issuers, i.Issuer) {
			i.stop()
			delete(v.issuers, url)
		}
	}
}

// Follow fetches the keys of further issuers in the background, now and from time to time. If the options of an
// issuer have changed, it starts over with that issuer.
func (v *Verifier) Follow(issuers []Issuer) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, next := range issuers {
		known := v.issuers[next.URL]
		if known != nil && known.Issuer == next || v.ctx.Err() != nil {
			continue
		}
		if known != nil {
			known.stop()
		}
		ctx, stop := context.WithCancel(v.ctx)
		i := &issuer{
			Issuer:    next,
			stop:      stop,
			wanted:    make(chan struct{}, 1),
			keys:      v.saved.of(next.keySource()),
			nextFetch: make(chan struct{}),
		}
		v.issuers[next.URL] = i
		v.running.Go(func() { v.keepFetching(ctx, i) })
	}
}

// Followed returns the issuer with a URL, if it is on the list.
func (v *Verifier) Followed(url string) (Issuer, bool) {
	if i := v.issuerAt(url); i != nil {
		return i.Issuer, true
	}
	return Issuer{}, false
}

func (v *Verifier) issuerAt(url string) *issuer {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.issuers[url]
}

// An Outage says why the last attempt to get the keys of an issuer has failed.
type Outage struct {
	Issuer    string
	Err       error
	KnownKeys int
}

// Outages returns those that last, in the order of their issuers.
func (v *Verifier) Outages() (outages []Outage) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, url := range slices.Sorted(maps.Keys(v.issuers)) {
		if i := v.issuers[url]; i.fault != nil {
			outages = append(outages, Outage{Issuer: url, Err: i.fault, KnownKeys: len(i.keys)})
		}
	}
	return outages
}

// Verify returns nil if the token is valid now, and otherwise one of this package's errors. If no known key has signed
// the token, it waits for the issuer's present keys, which takes five seconds at most.
func (v *Verifier) Verify(ctx context.Context, t *Token) error {
	i := v.issuerAt(t.Issuer)
	if i == nil {
		return ErrSignature
	}
	if err := t.checkClaims(i.Issuer, v.cfg.Audiences, time.Now()); err != nil {
		return err
	}
	keys, _ := v.keysOf(i)
	if isValid, _ := t.checkSignature(keys); isValid {
		return nil
	}
	hasFetched := v.awaitFetch(ctx, i)
	keys, fault := v.keysOf(i)
	switch isValid, isKeyKnown := t.checkSignature(keys); {
	case isValid:
		return t.checkClaims(i.Issuer, v.cfg.Audiences, time.Now())
	case !isKeyKnown && (!hasFetched || fault != nil):
		return ErrIssuerDown
	}
	return ErrSignature
}

func (v *Verifier) keysOf(i *issuer) (_ []jose.JSONWebKey, fault error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return i.keys, i.fault
}

// awaitFetch reports whether a fetch has begun and ended meanwhile.
func (v *Verifier) awaitFetch(ctx context.Context, i *issuer) bool {
	v.mu.Lock()
	fetched := i.nextFetch
	select {
	case i.wanted <- struct{}{}:
	default:
	}
	v.mu.Unlock()
	select {
	case v.waiters <- struct{}{}:
		defer func() { <-v.waiters }()
	default:
		return false
	}
	select {
	case <-fetched:
		return true
	case <-time.After(waitTimeout):
	case <-ctx.Done():
	case <-v.ctx.Done():
	}
	return false
}

func (v *Verifier) keepFetching(ctx context.Context, i *issuer) {
	for {
		interval := refreshInterval
		if !v.refresh(ctx, i) {
			interval = retryInterval
		}
		if !realtime.Sleep(ctx, fetchPause) {
			return
		}
		select {
		case <-i.wanted:
		case <-time.After(interval - fetchPause):
		case <-ctx.Done():
			return
		}
	}
}

// refresh reports whether the issuer has sent its keys.
func (v *Verifier) refresh(ctx context.Context, i *issuer) bool {
	v.mu.Lock()
	fetched := i.nextFetch
	i.nextFetch = make(chan struct{})
	select {
	case <-i.wanted: // this fetch serves all who have asked so far
	default:
	}
	v.mu.Unlock()
	defer close(fetched)

	keys, err := v.fetch(ctx, i.Issuer, v.cfg.CAFile)
	if ctx.Err() != nil {
		return false
	}
	v.mu.Lock()
	wasDown := i.fault != nil
	i.fault = err
	if err == nil {
		i.keys = keys
	}
	v.mu.Unlock()

	switch log := v.cfg.Log.With(zap.String("issuer", i.URL)); {
	case err != nil && !wasDown:
		log.Warn("can't get the keys of an issuer, so the known ones stay in use", zap.Error(err))
	case err == nil && wasDown:
		log.Info("an issuer answers again")
	}
	if err == nil {
		v.saved.replace(i.keySource(), keys)
	}
	return err == nil
}

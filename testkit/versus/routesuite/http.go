package routesuite

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	httpKeys = 10_000
	// probeKeys is how many other keys must answer before a round: enough to reach each partition.
	probeKeys = 256
)

var httpCallers = map[string]int{http1: 1, http64: 64, http512: 512}

// listen takes the port of a server of the cases http. It comes first in a process, or a connection
// that the process opens might get that port.
func (j job) listen() (net.Listener, error) {
	if j.System == restateSystem {
		return net.Listen("tcp", j.restateService())
	}
	return net.Listen("tcp", j.HTTP[j.Number])
}

// serve runs a server until the process ends.
func (j job) serve(server *http.Server) {
	go server.Serve(j.listener) //nolint:errcheck // the client reports a server that has ended
}

// httpClient sends each request to the next server, over HTTP/1.1 connections that stay open.
func httpClient(j job) ask {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: httpCallers[j.Case]}}
	prefix, suffix := "/number/", "/add"
	if j.isRivven() {
		prefix, suffix = "/v1/kinds/number/keys/", "/Int64Value"
	}
	var sent atomic.Uint64
	return func(ctx context.Context, key string, _ proto.Message) (int64, error) {
		body, err := fetch(ctx, client, http.MethodPost, "http://"+j.HTTP[sent.Add(1)%servers]+prefix+key+suffix, "1")
		if err != nil {
			return 0, err
		}
		// Protobuf's JSON has integers of 64 bits in quotes.
		return strconv.ParseInt(string(bytes.Trim(body, "\"\n")), 10, 64)
	}
}

// fetch sends JSON and returns the body of the answer.
func fetch(ctx context.Context, client *http.Client, method, url, json string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(json))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s: %s: %.300s", url, response.Status, body)
	}
	return body, err
}

// answer is the number that a request for a key has got.
type answer struct {
	key    int
	number int64
}

// randomLoad lets callers send one request after the other, each to a random key. With shared, one
// number counts the requests of all keys.
func randomLoad(ctx context.Context, request ask, callers int, shared bool, w runner.Window) (runner.Sample, error) {
	ctx, cancel := context.WithTimeout(ctx, patience+2*w.Length)
	defer cancel()
	err := runner.Together(callers, func(i int) error {
		for k := i; k < max(probeKeys, callers); k += callers {
			if _, err := firstAnswer(ctx, request, key(httpKeys+k), add); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return runner.Sample{}, err
	}
	answers := make([][]answer, callers)
	sample, err := w.Run(callers, func(i int) error {
		k := rand.IntN(httpKeys)
		number, err := request(ctx, key(k), add)
		answers[i] = append(answers[i], answer{k, number})
		return err
	})
	if err != nil {
		return sample, err
	}
	return sample, verify(slices.Concat(answers...), shared)
}

// verify checks that the numbers of each key are 1, 2, 3 and so on, in any order. If the keys share
// a number, it may begin anywhere.
func verify(answers []answer, shared bool) error {
	slices.SortFunc(answers, func(a, b answer) int { return cmp.Compare(a.number, b.number) })
	last := map[int]int64{}
	for i, a := range answers {
		want := last[a.key] + 1
		if shared {
			want = answers[0].number + int64(i)
		}
		if a.number != want {
			return fmt.Errorf("%s has answered with %d, want %d", key(a.key), a.number, want)
		}
		last[a.key] = a.number
	}
	return nil
}

//go:build long

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/browser"
)

// heldModel is a model's server that writes only as many words as the test has allowed.
type heldModel struct {
	mu       sync.Mutex
	changed  chan struct{} // is closed when allowed changes
	allowed  int
	attempts []int // the node of each
	skipped  int   // the words that the last one had already
}

const modelWords = 6

func (m *heldModel) allow(words int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	close(m.changed)
	m.allowed, m.changed = words, make(chan struct{})
}

func (m *heldModel) seen() (attempts []int, skipped int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.attempts), m.skipped
}

func (m *heldModel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var prompt struct {
		Lines []struct{ Text string }
		SoFar []string
	}
	body, _ := io.ReadAll(r.Body) // to its end, so that the context ends with the connection
	_ = json.Unmarshal(body, &prompt)
	node, _ := strconv.Atoi(strings.TrimPrefix(r.UserAgent(), "agent-node/"))
	m.mu.Lock()
	m.attempts, m.skipped = append(m.attempts, node), len(prompt.SoFar)
	m.mu.Unlock()
	for i := len(prompt.SoFar); i < modelWords; {
		m.mu.Lock()
		allowed, changed := m.allowed, m.changed
		m.mu.Unlock()
		for ; i < allowed; i++ {
			_, _ = fmt.Fprintf(w, `{"word": "<b>%d"}`, i)
			_ = http.NewResponseController(w).Flush()
		}
		if i < modelWords {
			select {
			case <-changed:
			case <-r.Context().Done():
				return
			}
		}
	}
	tool := ""
	if prompt.Lines[len(prompt.Lines)-1].Text == "mail" {
		tool = "send_mail"
	}
	_, _ = fmt.Fprintf(w, `{"done": true, "tool": %q}`, tool)
}

// agentPage is the page of the example, behind a load balancer.
type agentPage struct {
	*browser.Browser
	*example
	model *heldModel
	lines int
}

func openAgentPage(t *testing.T) *agentPage {
	p := &agentPage{Browser: browser.New(t), model: &heldModel{changed: make(chan struct{})}}
	server := httptest.NewServer(p.model)
	t.Cleanup(server.Close)
	p.example = startExample(t, "agent", "--model", server.URL)
	// It prefers the node on which the model was asked last, so each fault hits the page, too.
	dial := func(ctx context.Context, network, _ string) (conn net.Conn, err error) {
		attempts, _ := p.model.seen()
		for _, id := range append(attempts[max(len(attempts)-1, 0):], 1, 2, 3) {
			if conn, err = new(net.Dialer).DialContext(ctx, network, fmt.Sprint("127.0.0.1:", p.ports[id-1])); err == nil {
				break
			}
		}
		return conn, err
	}
	balancer := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", r.In.Host },
		Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, ErrorLog: log.New(io.Discard, "", 0),
	})
	t.Cleanup(func() {
		_ = balancer.Config.Close() // the page would keep its stream open
		balancer.Close()
	})
	p.Open(balancer.URL + "/?user=ann")
	return p
}

func firstWords(count int) string {
	var words []string
	for i := range count {
		words = append(words, fmt.Sprint("<b>", i))
	}
	return strings.Join(words, " ")
}

// ask returns the node that runs the attempt, once the page shows two words of the answer.
func (p *agentPage) ask(question string) *member {
	p.model.allow(2)
	p.Wait("that it is ready", `document.getElementById("status")?.innerText === "Ready"`)
	p.Eval(`document.getElementById("text").focus()`)
	p.Write(question)
	p.Press("Enter")
	p.lines++
	p.showsDraft(2)
	attempts, _ := p.model.seen()
	return p.members[attempts[len(attempts)-1]-1]
}

func (p *agentPage) showsDraft(words int) {
	p.Wait("the words so far", fmt.Sprintf(`document.getElementById("draft").textContent === %q`, firstWords(words)))
}

func (p *agentPage) showsNext(text string) {
	p.lines++
	p.Wait(text, fmt.Sprintf(`document.querySelectorAll("li")[%d]?.textContent.startsWith(%q) && !document.querySelector("b")`, p.lines-1, text))
}

func (p *agentPage) showsAnswer() {
	p.model.allow(modelWords)
	p.showsNext(firstWords(modelWords))
}

// TestExampleAgentInBrowser follows the page of the agent through a kill and a rolling restart.
func TestExampleAgentInBrowser(t *testing.T) {
	t.Parallel()
	p := openAgentPage(t)

	victim := p.ask("kill")
	victim.kill()
	p.model.allow(4)
	p.showsDraft(4)
	p.Screenshot("agent-writing", nil)
	p.showsAnswer()
	if attempts, skipped := p.model.seen(); len(attempts) < 2 || skipped == 0 {
		t.Errorf("the attempts were on the nodes %v, and the last one began after %d words", attempts, skipped)
	}
	p.run(victim)
	p.wait(victim, 3)

	for left := slices.Clone(p.members); len(left) > 0; {
		before, _ := p.model.seen()
		runner := p.ask("deploy")
		next := left[max(slices.Index(left, runner), 0)]
		left = slices.DeleteFunc(left, func(m *member) bool { return m == next })
		next.signal(syscall.SIGTERM)
		if next == runner {
			p.until("the node waits for its attempt", patience, func(context.Context) error {
				if len(next.log.lines("waiting for activities")) == 0 {
					return errors.New("it has not logged that")
				}
				return nil
			})
			p.model.allow(4)
			p.showsDraft(4)
			p.model.allow(modelWords)
		}
		if code := next.wait(patience); code != 0 {
			t.Errorf("node %d exits with %d", next.id, code)
		}
		p.showsAnswer()
		if attempts, _ := p.model.seen(); len(attempts) != len(before)+1 {
			t.Errorf("the restart of node %d has cut an attempt off: they were on the nodes %v", next.id, attempts)
		}
		p.run(next)
		p.wait(next, 3)
	}

	p.ask("stop")
	p.Eval(`document.getElementById("stop").click()`)
	p.showsNext("cancelled")

	p.ask("mail")
	p.showsAnswer()
	p.Wait("the question", `!document.getElementById("approval").hidden && document.getElementById("tool").innerText === "send_mail"`)
	p.Screenshot("agent-asking", nil)
	p.Eval(`document.getElementById("approve").click()`)
	p.showsNext("send_mail: done")
	p.showsAnswer()
}

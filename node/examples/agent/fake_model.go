package main

import (
	"encoding/json"
	"net/http"
	"strings"
	"time"
)

const wordTime = 80 * time.Millisecond

// fakeResponse wants to use a tool if the user mentions mail, and otherwise only talks.
func fakeResponse(p prompt) []chunk {
	last, end := p.Lines[len(p.Lines)-1], chunk{Done: true}
	text := "I am only a fake model, but every word that I write is an event of your session, and it reaches you through any node."
	switch {
	case last.Role == "tool" && last.Text == "denied":
		text = "All right, I have sent nothing."
	case last.Role == "tool":
		text = "The mail is on its way."
	case strings.Contains(strings.ToLower(last.Text), "mail"):
		text, end.Tool = "I can send that mail if you agree.", "send_mail"
	}
	var chunks []chunk
	for _, word := range strings.Fields(text) {
		chunks = append(chunks, chunk{Word: word})
	}
	return append(chunks[min(len(p.SoFar), len(chunks)):], end)
}

func serveFakeModel(w http.ResponseWriter, r *http.Request) {
	var p prompt
	if err := json.NewDecoder(r.Body).Decode(&p); err != nil || len(p.Lines) == 0 {
		http.Error(w, "want a prompt with lines", http.StatusBadRequest)
		return
	}
	pace := time.NewTicker(wordTime)
	defer pace.Stop()
	for _, c := range fakeResponse(p) {
		<-pace.C
		if json.NewEncoder(w).Encode(c) != nil || http.NewResponseController(w).Flush() != nil {
			return
		}
	}
}

package leader

// hasWork reports whether the server is expected to answer a batch soon. Requests that wait for their own key, as for
// its lock, don't count.
func (s *server) hasWork() bool {
	return s.leads() && (len(s.inFlight) > 0 || s.waiting.count > 0 || len(s.pipeline.reads.asked) > 0)
}

package admin

import "slices"

// Routes returns "METHOD /path" of all routes except profiles.
func (s *Server) Routes() []string {
	var out []string
	for _, r := range s.router {
		out = append(out, r.pattern)
	}
	return out
}

// Input returns the parameters that a route accepts, and whether it accepts a body.
func (s *Server) Input(pattern string) ([]string, bool) {
	r := s.router[slices.Index(s.Routes(), pattern)]
	return r.query, r.body != noBody
}

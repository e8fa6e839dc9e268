package admin

// Routes returns "METHOD /path" of all routes except profiles.
func (s *Server) Routes() []string {
	var out []string
	for _, r := range s.kindRoutes {
		out = append(out, r.method+" "+r.path)
	}
	for _, r := range s.routeTable() {
		out = append(out, r.method+" "+r.path)
	}
	return out
}

// Input returns the parameters that a route accepts, and whether it accepts a body.
func Input(route string) ([]string, bool) { return inputs[route].query, inputs[route].body }

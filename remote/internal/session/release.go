package session

// onCheckRelease closes the connections with a peer that has turned out to be too old. A connection that still waits for
// the peer's Hello stays, because an upgraded process may answer.
func (s *session) onCheckRelease() {
	refusal := s.core.ReleaseError(s.info)
	if refusal == nil {
		return
	}
	for i := range s.outgoing {
		if out := &s.outgoing[i]; out.phase == PhaseUp {
			out.conn.Close(refusal.Code, refusal.Reason) // onClosed counts and logs it
		}
	}
	for i := range s.incoming {
		if conn := s.incoming[i].conn; conn != nil && s.core.ReleaseError(s.incoming[i].info) != nil {
			s.core.ReportRefusal(s.info.NodeID, conn.RemoteAddr(), refusal)
			conn.Close(refusal.Code, refusal.Reason)
		}
	}
}

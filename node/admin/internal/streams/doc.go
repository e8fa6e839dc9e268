// Package streams counts and ends the admin API's streams of server-sent events.
//
//	open := streams.New(metrics)
//	err := open.Serve(w, r, true, func(out *sse.Stream) error {
//		for {
//			// Send what is new.
//			if !out.Wait(changed, position) {
//				return nil
//			}
//		}
//	})
//
// At most [MaxStreams] streams are open. An idle stream sends heartbeats, so that both sides notice a lost connection.
package streams

// Package streams counts and ends the admin API's streams of server-sent events.
//
//	open := streams.New(metrics, currency)
//	err := open.Serve(w, r, true, func(out *streams.Stream) error {
//		for {
//			// Send what is new.
//			if !out.Wait(changed, position) {
//				return nil
//			}
//		}
//	})
//
// At most [MaxStreams] streams are open. An idle stream sends heartbeats, so that both sides notice a lost connection.
// A stream ends if its node can't confirm for a while that it is up to date, see [Currency].
package streams

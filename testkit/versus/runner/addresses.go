package runner

import "net"

// FreeAddresses returns addresses on loopback whose ports are free, for the network "tcp" or "udp". Those for UDP are free for TCP too.
func FreeAddresses(network string, count int) ([]string, error) {
	const attemptsMax = 100
	var out []string
	for failures := 0; len(out) < count; {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer func() { _ = l.Close() }()
		if network == "udp" {
			c, err := net.ListenPacket("udp", l.Addr().String())
			if err != nil {
				if failures++; failures == attemptsMax {
					return nil, err
				}
				continue
			}
			_ = c.Close()
		}
		out = append(out, l.Addr().String())
	}
	return out, nil
}

package config

import (
	"fmt"
	"strconv"
	"strings"
)

// tcpSetting is the type of remote.tcp, which is true, false or a port.
type tcpSetting Remote

func (s *tcpSetting) set(text string) error {
	port, err := strconv.ParseUint(text, 10, 16)
	switch {
	case strings.EqualFold(text, "true"):
		s.TCP, s.TCPPort = true, 0
	case strings.EqualFold(text, "false"):
		s.TCP, s.TCPPort = false, 0
	case err == nil && port > 0 && decimal.MatchString(text):
		s.TCP, s.TCPPort = true, int(port)
	default:
		return fmt.Errorf("%s is not true, false, or a port from 1 to 65535", shortQuote(text))
	}
	return nil
}

func (s *tcpSetting) text() string {
	switch {
	case !s.TCP:
		return ""
	case s.TCPPort == 0:
		return "true"
	}
	return strconv.Itoa(s.TCPPort)
}

func (c Config) checkTCP(k *checker) {
	switch r := c.Remote; {
	case r.TCPPort < 0 || r.TCPPort > 65535:
		k.fault("remote.tcp", "is %d, not a port from 1 to 65535", r.TCPPort)
	case r.TCPPort != 0 && !r.TCP:
		k.fault("remote.tcp", "has the port %d, but is off: set Remote.TCP too", r.TCPPort)
	}
}

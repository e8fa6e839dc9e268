package ask

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

func (a program) peers() *cobra.Command {
	var o command.Connection
	var classes bool
	c := &cobra.Command{
		Use: "peers", Short: "Show the connections of one node: state, round trip, losses, what they carried and dropped", Args: cobra.NoArgs,
		Long: "Show the connections of one node to its peers: state, round trip time, lost packets, the messages that were sent, received and dropped\n" +
			"since the node started, and why a peer is not connected. With --classes also what waits, for each delivery class; the JSON output\n" +
			"always has all of it. Whether a peer is alive is decided by the membership: see \"members\".",
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			peers, err := c.Peers(ctx)
			if err != nil {
				return err
			}
			return a.Print(peers, func(b *bytes.Buffer) { a.peerTables(b, peers, classes) })
		}),
	}
	o.Flags(c)
	c.Flags().BoolVar(&classes, "classes", false, "show each delivery class of each peer")
	return c
}

func (a program) peerTables(b *bytes.Buffer, p *client.Peers, classes bool) {
	fmt.Fprintf(b, "node %d, other nodes have opened %s to it\n\n", p.Self, plural.Of(p.Connections, "connection"))
	t := command.Table{Header: []string{"ID", "NAME", "STATE", "ADDRESS", "RTT", "LOST", "SENT", "RECEIVED", "DROPPED"}}
	perClass := command.Table{Header: []string{"ADDRESS", "CLASS", "SENT", "BYTES", "RECEIVED", "BYTES", "QUEUED", "OF", "DROPPED"}}
	for i := range p.Peers {
		peer := &p.Peers[i]
		sum := client.PeerClass{Dropped: make(map[string]uint64)}
		for _, name := range slices.Sorted(maps.Keys(peer.Classes)) {
			c := peer.Classes[name]
			sum.SentMessages += c.SentMessages
			sum.ReceivedMessages += c.ReceivedMessages
			for why, n := range c.Dropped {
				sum.Dropped[why] += n
			}
			perClass.Row(peer.Address, name, c.SentMessages, c.SentBytes, c.ReceivedMessages, c.ReceivedBytes, c.QueuedBytes, c.QueuedBytesMax, droppedCell(c.Dropped))
		}
		rtt := "-"
		if peer.RTTMicros > 0 {
			rtt = micros(peer.RTTMicros)
		}
		t.Row(nodeText(peer), orDash(peer.Name), peerStateCell(peer.State), peer.Address, rtt, lossText(peer), sum.SentMessages, sum.ReceivedMessages, droppedCell(sum.Dropped))
	}
	t.Write(b, a.Color)
	var overTCP []uint64
	for _, peer := range p.Peers {
		if peer.LastError != "" && peer.State != client.PeerConnected {
			b.WriteString("\n" + command.Wrap(peer.Address+": "+peer.LastError, 80) + "\n")
		}
		if peer.TCPError != "" {
			b.WriteString("\n" + command.Wrap(peer.Address+": TCP doesn't work: "+peer.TCPError, 80) + "\n")
		}
		if peer.TCPStreams > 0 {
			overTCP = append(overTCP, peer.ID)
		}
	}
	if len(overTCP) > 0 {
		b.WriteString("\n" + command.Wrap("it uses TCP to "+plural.Nodes(overTCP), 80) + "\n")
	}
	if classes && !perClass.Empty() {
		b.WriteByte('\n')
		perClass.Write(b, a.Color)
	}
}

// nodeText returns a peer's node id, or a dash if the peer never answered.
func nodeText(p *client.Peer) string {
	if p.ID == 0 {
		return "-"
	}
	return fmt.Sprint(p.ID)
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// lossText returns the share of sent packets that were lost.
func lossText(p *client.Peer) string {
	if p.PacketsSent == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f%%", 100*float64(p.PacketsLost)/float64(p.PacketsSent))
}

func droppedCell(dropped map[string]uint64) command.Cell {
	var reasons []string
	for _, why := range slices.Sorted(maps.Keys(dropped)) {
		if dropped[why] > 0 {
			reasons = append(reasons, fmt.Sprintf("%s=%d", why, dropped[why]))
		}
	}
	if len(reasons) == 0 {
		return command.Cell{Text: "0"}
	}
	return command.Cell{Text: strings.Join(reasons, ","), Color: command.Yellow}
}

func peerStateCell(s client.PeerState) command.Cell {
	switch s {
	case client.PeerConnected:
		return command.Cell{Text: string(s), Color: command.Green}
	case client.PeerDown:
		return command.Cell{Text: string(s), Color: command.Red}
	case client.PeerConnecting, client.PeerLeaving:
		return command.Cell{Text: string(s), Color: command.Yellow}
	}
	return command.Cell{Text: string(s)}
}

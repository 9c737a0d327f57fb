package server

import (
	"context"
	"time"
)

// Sent is what a node has sent in planned moves, since its start or its last stats reset.
type Sent struct{ Values, Bytes uint64 }

// SentByNode returns what this node has sent, and each other one that replies within a second. It uses the connections between
// nodes, because by default only a node's own machine reaches its admin port.
func (s *Server) SentByNode(ctx context.Context) map[string]Sent {
	own := s.readStats().counts
	sent := map[string]Sent{s.cfg.Keeper.Node(): {own[valuesSent], own[valueBytesSent]}}
	for node, stats := range s.askForStats(s.otherNodes(), 0, time.Now().Add(time.Second))(ctx) {
		var one statsPoll
		one.add(stats)
		sent[node] = Sent{one.sums[valuesSent.String()], one.sums[valueBytesSent.String()]}
	}
	return sent
}

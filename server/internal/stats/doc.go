// Package stats counts what a node does: commands by their [Outcome], rejections by their [Reason], latencies, hot keys, prefixes of
// keys, and the certificates of clients.
//
// Counting must cost a hit almost nothing. So a connection collects outcomes in its [Tally], and latencies and hot keys come from a
// [Sampler]. Package server turns the counts into memcached's stats and into metrics.
package stats

package report

// Titles of several sections.
const (
	underLoad = "Under load"
	inMemory  = "Memory"
	onDisk    = "The disk tier"
	restarts  = "Restarts and moves"
)

// sections are in the order of the page. What a method says about amounts is what package experiment does. No method
// states a result: those are written from the run.
var sections = []section{
	{Headline, "CPU time for each key", `
Each server holds one million keys of 16 bytes with values of 100 bytes, all equally popular. There are 50
connections, unless the row says otherwise. With *three nodes*, all requests go to one node of a cluster, which
forwards two thirds of the keys. The three share the server core, and their times are added. Here and in the next
table, a time is the mean of many short rounds, and a ratio is that time divided by the time of leasecached alone.

A *leased hit* is ` + "`lg`" + ` as the Go client sends it. A *cycle* invalidates a key, gets its lease and fills
it; with an *intent*, the writer opens and commits one in place of the invalidation. memcached gets its nearest meta
commands: ` + "`mg` with `N`, `md`, and `ms` with `C`" + `. They also reject a late fill. But memcached has no
intent, so its two cycles are the same: it serves a stale value between a commit and the delete, and until it
expires if the writer dies there. Its readers also cannot wait for a fill.`, headline},
	{Large, "Large values, and a full cache", `
16 connections use servers with a limit of 256 MiB. The gets are for values that fill a quarter of that. Each set
has a new key, and evicts. Large values cost Leasecache more, because it copies each one between the connection's
buffer and the store, and looks for expired values before it evicts. Without the copy, a lock would be held during a
system call, and a malformed set would remove the old value. A shorter search would evict live values while expired
ones stay.`, large},
	{Latency, underLoad, `
50 connections send gets at random times. Latency counts from when a request was due, so a stall counts against
every request that it delayed. The load is a share of the slowest server's peak, or of each server's own. Cells show
p50/p99/p99.9 in µs. † means that the generator itself was late by over a quarter of the p99.`, latency},
	{Quiet, underLoad, `
12 connections send gets at random times, far below the capacity. Cells show the server's CPU time for a request in
µs, and its ratio to that of leasecached. Most of that time is the kernel's, which wakes the server and sends the
reply.`, quiet},
	{Crowds, underLoad, `
The share of their throughput that 50 connections keep beside misbehaving ones.`, crowds},
	{TLS, "What TLS costs", `
CPU time for a key with TLS 1.3, divided by that without. Values have 100 bytes, and handshakes do not count.`, tlsCost},
	{Overload, "Overload", `
Gets arrive at three times the *capacity*, the highest rate served without
[shedding load](../../operate/cluster.md#overload). *Goodput* is the rate of values that arrive within 250 ms, as a
share of the capacity, after two seconds of overload.`, overload},
	{Memory, inMemory, `
The bytes of an item beyond its key and value, including the index. They come from the growth of resident memory,
without the program's file, up to one million items, or 1 GiB of values.`, memory},
	{Full, inMemory, `
The cache gets a quarter more values of 100 bytes than fit.`, full},
	{Share, inMemory, `
Each server gets 1.5 times its limit of 256 MiB in values of one size. Cells show the share of its resident memory
that then holds values, without their keys.`, share},
	{Shift, inMemory, `
Each phase stores 1.5 times the limit of 256 MiB under new keys. Cells show the resident memory, and then the keys
and values held from that phase, in percent of the limit.`, shift},
	{Pauses, inMemory, `
Reads and writes create no garbage, so a client forces collections by reconnecting a thousand times a second. Values
have 1000 bytes, and gets run at 30 % of each server's peak. One stall of the machine decides a round, so there are
nine.`, pauses},
	{EqualRSS, inMemory, `
A client sends a get, and a set after each miss. leasecached gets no more resident memory than memcached used. The
workloads follow Zipf's law, some with scans, keys read only once, or changing popularity and sizes. In one, new
values are stored and read later.`, equalRSS},
	{TierOn, onDisk, `
Two servers have full stores of the same size, and one also has values on disk.`, tierOn},
	{DiskHits, onDisk, `
50 connections cause 10,000 disk hits a second, on values of 2000 bytes. The generator sleeps between polls, which
adds up to 800 µs to each latency. The host of the virtual machine may cache the files.`, diskHits},
	{Tenfold, onDisk, `
Values of 2000 bytes add up to ten times the memory. Gets follow Zipf's law with exponent 0.9, at most 50,000 a
second with a disk. memcached uses extstore's defaults. Resident memory excludes the page cache.`, tenfold},
	{Restart, restarts, `
A single node has ten times its memory on disk, stored as fast as it accepted the values. It runs with
--warm-restart 15m.`, restart},
	{Rolling, restarts, `
Three nodes, a third full and on one core, restart in turn. A client reads 10,000 keys a second, stores 1000 new
ones, and does not refill misses.`, rolling},
	{Move, restarts, `
A shard moves under the default limit of 256 MiB/s, while one node serves 10,000 gets a second for another shard.`, move},
	{Takeover, "When a node is lost", `
One of three nodes is killed or hangs. A Go client with default options begins 100 updates and 1000 reads a second,
each on 300 keys of their own. Loads and writes take no time. A read is *affected* if it takes over 0.1 s or goes to
the database. Each row is one run.`, takeover},
	{Updates, "What an update costs", `
Each transaction changes one row and commits durably. The database has its own core, and the writers share the other
with leasecached. The columns of the [levels](../../guarantees.md#the-levels) show their rate divided by that of the
UPDATE alone.`, updates},
	{Storm, "Reads during many writes", `
16 readers call ` + "`client.Get`" + `, while 8 writers on the same core change the rows, at half of their peak rate
at the intent level. Popularity follows Zipf's law with exponent 1.1.`, storm},
	{Deaths, "After a writer dies", `
A writer's connections close in the middle of its transaction. Reads go to the database until its
[intent](../../glossary.md) expires, because it might still commit. Then the first reader with a ` + "`Fencer`" + `
raises the fence, so that the lost writer can no longer commit.`, deaths},
}

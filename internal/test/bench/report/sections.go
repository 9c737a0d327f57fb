package report

// sections are in the order of the page. What a method says about amounts is what
// package experiment does.
var sections = []section{
	{Headline, "Processor time for each key", `This measures how much processor time the server spends on one key. The server holds one million keys of 16 bytes with values
of 100 bytes, and every key is equally likely to be requested. The ratio is the other server's time divided by leasecached's.`, headline},
	{Curves, "Processor time by connections, pipeline depth, value size and mix", `These charts show how the processor time for one key depends on the workload. [curves.json](benchmarks/curves.json) has the
exact values, and the throughput in keys a second.`, curves},
	{Latency, "Latency under load", `This measures how long a get takes at a given request rate. The generator runs an open loop over 50 connections: it sends
requests at random times, without waiting for earlier replies. Latency counts from when a request was scheduled, so a stall
counts against every request that it delayed.

The load is a percentage of the slowest server's peak throughput, or, where the row says so, of each server's own peak. Each cell
shows p50 / p99 / p99.9 in µs, and then the other server's p99 divided by leasecached's. † means that the load generator itself
was late by more than a quarter of the p99.`, latency},
	{HotKey, "A hot key", `This checks whether one popular key is slower to serve than many different keys. 1000 connections each send one get at a time,
either all for the same key or spread over all keys.`, hotKey},
	{Crowds, "Misbehaving connections", `This checks whether misbehaving connections slow down 50 normal connections that send gets. Each cell has three parts: the
fraction of their throughput that the 50 connections keep, their p99 latency without → with the misbehaving connections, and the
server's resident memory without → with them.`, crowds},
	tlsSection,
	overloadSection,
	{Memory, "Memory for each item", `This measures how many bytes an item needs in addition to its key and value, including the index. The figure is the growth of
resident memory from 100 items to one million items (or to 1 GiB of values), divided by the number of items. Nothing is evicted.`, memory},
	{Full, "Memory limit of a full cache", `This checks whether the whole process stays within ` + "`--memory`" + `. The test stores values of 100 bytes, 25 % more than fit.`, full},
	{Shift, "Memory limit when value sizes change", `This checks whether a full cache stays within its limit of 256 MiB, and whether it makes room for values of a different size. Each
phase stores 1.5 times the limit under new keys. Each cell shows the resident memory, and then the size of the keys and values
that the cache still holds from this phase, both as a percentage of the limit. If the server refused any sets, their number follows.`, shift},
	{Pauses, "Garbage collection", `This checks whether garbage collection delays requests when the cache is large. Values have 1000 bytes, and the load is an open loop
at 30 % of each server's peak. Reads and writes create no garbage, so an extra client forces collections by reconnecting a thousand
times a second. The rows for memcached show how much of the latency comes from the machine.`, pauses},
	{EqualRSS, "Hit ratio at equal memory", `This compares hit ratios at the same resident memory. A client sends a get, and a set after each miss. The memory limit of
leasecached is chosen so that its process is no larger than the smallest memcached process.

Key popularity follows Zipf's law. The rows named "Zipf" use the exponent shown and values of 100 bytes. The other workloads are:

- *scans*: exponent 0.9. Eight times during the run, a job reads rarely used keys in order.
- *one-hit wonders*: exponent 1.0. 40 % of the requests are for keys that are requested only once.
- *popularity shifts*: exponent 1.0. Different keys are popular in each tenth of the run.
- *sizes mixed*: exponent 0.9. Value sizes are log-normal, with a median of 200 bytes.
- *sizes shift*: exponent 0.9. Value sizes change from 64–128 bytes to 600–1200, and then to 200–400.`, equalRSS},
	tierOnSection,
	diskHitsSection,
	tenfoldSection,
	restartSection,
	rollingSection,
	moveSection,
	{Updates, "What an update costs", `This measures how much slower writes to PostgreSQL are at the lease level and at the intent level (see the
[levels](../guarantees.md#the-levels)). Each transaction changes one row, and commits are durable. The database has its own core,
and the writers share the other core with leasecached.

The table has three columns for each level. The first shows updates a second, and their ratio to the UPDATE alone. The second shows
the latency in ms, as p50 / p99. The third shows, for each update, the bytes of WAL and the database's processor time in µs.`, updates},
	{Storm, "Reads during many writes", `This measures how well the cache works while its rows are changing. 16 readers call ` + "`client.Get`" + ` continuously, while 8 writers
change the same rows in PostgreSQL. The writers run at half of their peak rate at the intent level. Key popularity follows Zipf's
law with exponent 1.1.`, storm},
	{Deaths, "After a writer dies", `This measures how long a key stays uncached after its writer has died. The writer begins an intent and changes the row in a
transaction. Then its connections close, as they would if the process were killed. Times count from the start of the intent. Each
cell shows the median, followed by the smallest and largest value.`, deaths},
}

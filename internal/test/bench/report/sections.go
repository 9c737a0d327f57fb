package report

// sections are in the order of the page. What a method says about amounts is what
// package experiment does.
var sections = []section{
	{Headline, "Processor time for each key", `How much processor time does a key cost the server? One million keys of 16 bytes have values of 100 bytes, and each is
equally likely. The ratio is the rival's time divided by leasecached's.`, headline},
	{Curves, "Processor time by connections, pipeline depth, value size and mix", `How does that change with the load? [curves.json](benchmarks/curves.json) has the values and keys a second.`, curves},
	{Latency, "Latency under load", `How long does a get take at a given rate? An open loop over 50 connections sends requests at random times. Latency counts
from when a request was due, so a stall counts for every request that it delayed. The load is a share of the peak of the
slowest server, or of each server's own peak. Cells show p50 / p99 / p99.9 in µs, and the rival's p99 divided by
leasecached's. † marks where the load generator itself was late by more than a quarter of p99.`, latency},
	{HotKey, "A hot key", `Is one popular key slower than many keys? 1000 connections send gets for one key, or for all, one at a time.`, hotKey},
	{Crowds, "Misbehaving connections", `Do misbehaving connections slow down 50 others that send gets? Cells show the share of keys a second that the 50 keep,
their p99 without → with the others, and the server's resident memory without → with them.`, crowds},
	tlsSection,
	overloadSection,
	{Memory, "Memory for each item", `How many bytes does an item need beyond its key and value, index included? That is the growth of resident memory from
100 items to one million (or 1 GiB of values), divided by their number, without evictions.`, memory},
	{Full, "Memory limit of a full cache", `Does the whole process stay within ` + "`--memory`" + `? leasecached stores values of 100 bytes, a quarter more than fit.`, full},
	{Shift, "Memory limit when value sizes change", `Does a full cache stay within its limit, and make room for values of another size? Each phase stores 1.5 times the limit
of 256 MiB under new keys. Cells show, as shares of the limit, resident memory and what the cache holds of the phase in
keys and values, and then how many sets the server refused.`, shift},
	{Pauses, "Garbage collection", `Does garbage collection delay requests when the cache holds much? Values have 1000 bytes, and the load is 30 % of each
server's peak in an open loop. Reads and writes make no garbage, so a client makes it: it reconnects a thousand times a
second. memcached shows the latency that is due to the machine.`, pauses},
	{EqualRSS, "Hit ratio at equal memory", `Which server has the higher hit ratio with the same resident memory? A client sends a get, and a set after a miss. The
limit of leasecached is set so that its process is no larger than the smallest memcached. Popularity follows Zipf's law,
with the exponent shown and values of 100 bytes. Others are *scans*: exponent 0.9, and eight times a job reads rare keys in
order; *one-hit wonders*: 1.0, and 40 % of the requests are for keys requested only once; *popularity shifts*: 1.0, and each
tenth of the requests has other popular keys; *sizes mixed*: 0.9, and log-normal value sizes with a median of 200 bytes;
*sizes shift*: 0.9, and sizes change from 64–128 to 600–1200 and then to 200–400 bytes.`, equalRSS},
	tierOnSection,
	diskHitsSection,
	tenfoldSection,
	restartSection,
	rollingSection,
	moveSection,
	{Updates, "What an update costs", `How much slower are writes to PostgreSQL at the two [levels](../guarantees.md#the-levels) that keep the cache right? Each
transaction changes one row, and commits are durable. The database has its own core; writers and leasecached share the
other. Columns are updates a second with their ratio to UPDATE alone, latency as p50 / p99, and for each update the bytes
of WAL and the database's processor time.`, updates},
	{Storm, "Reads during many writes", `How well does the cache work while its rows change? 16 readers call ` + "`client.Get`" + ` without pauses while 8 writers change the
same rows in PostgreSQL, at half the rate that they reach at the intent level. Popularity follows Zipf's law with
exponent 1.1.`, storm},
	{Deaths, "After a writer's death", `How long does a key stay uncached after its writer died? The writer has begun an intent and changed the row in a
transaction when its connections close, as those of a killed process do. Times count from the start of the intent: the
median, and the smallest and largest.`, deaths},
}

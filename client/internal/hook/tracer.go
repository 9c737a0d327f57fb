package hook

// PassiveTracer is implemented by the pgx tracer of pgxcache.Watch. Unlike a tracer of the program, it
// does not care whose context a read carries, so pgxfence may still combine the loads of several callers
// into one round trip.
type PassiveTracer interface {
	IgnoresCallers()
}

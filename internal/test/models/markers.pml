/* Parts and markers: one cached query, which joins an order with its customer, one of two. Any process may pause between two steps.
 *
 * The customer is found by a column that has markers only while it has an index. Otherwise the query depends on the table's marker.
 * The follower is reduced to what follower.pml shows: it invalidates visible commits in any order, and a heartbeat counts when all before it
 * are invalidated. A hit must lack no change from before such a heartbeat, and no DDL. Nor may it lack one from before a Wait that has found
 * no announcement. Readers may have a copy of the announcement, which copies.pml shows to end in time.
 *
 * bounds: INDEXED=1 WRITES=3 DDL=0 EVICTIONS=1 LOADS=2 BEATS=1 COPIES=0
 * bounds: INDEXED=1 WRITES=1 DDL=2 EVICTIONS=0 LOADS=2 BEATS=2 COPIES=0
 * bounds: INDEXED=0 WRITES=1 DDL=2 EVICTIONS=0 LOADS=2 BEATS=2 COPIES=0
 * bounds: INDEXED=1 WRITES=1 DDL=1 EVICTIONS=1 LOADS=1 BEATS=1 COPIES=1
 */
mtype = { Nothing,
	MarkersFirst,  /* markers are read before the statement */
	ProbeSecond,   /* the order's marker is read before the probe for its customer */
	RandomMarkers, /* a marker that is made again has another value */
	AbsentIsChanged, /* a part that is absent counts as changed */
	Announcement,  /* the announcement is a part of each value */
	WatchCatalog,  /* a heartbeat that finds another catalog invalidates the announcement */
	DeriveAgain,   /* a derivation counts only under the announcement that it was made for */
	AwaitCopy,     /* a heartbeat counts only once the copies of an invalidated announcement are over */
	HoldAbsent,    /* a node does not call the announcement absent while a copy lasts */
	CompareCatalog /* it counts only if the catalog is the announced one */
};
#include "rules.h"
#define ORDER 0                 /* the rows, and their markers */
#define CUSTOMER(c) (1 + c)
#define CUSTOMERS 3             /* the table's marker */
#define SCHEMA 4                /* the announcement */
#define KEYS 5

byte version[KEYS];             /* of each row. That of SCHEMA counts the DDL which changes results without a row in the log */
bit customerOfOrder, indexed = INDEXED;
#define CATALOG (2 * version[SCHEMA] + indexed)  /* sqldeps.CatalogVersion, which an index that comes and goes restores */

byte marker[KEYS], made = 1;    /* in the cache; 0 is absent */
byte announced, known = INDEXED;  /* the catalog in the announcement, and the follower's */
bit pending[KEYS], due[KEYS];   /* invalidations behind the heartbeat that is under way, and before it */
byte floor[KEYS];
byte copy; bit copyVoid;        /* of the announcement; and whether that was invalidated since */
#define SEEN(k) (k == SCHEMA && copy -> copy : marker[k])

typedef Value { byte part[KEYS]; byte order, customer, schema; bit whose, stored };
Value cached;
byte derivedFor; bit byRow;     /* derivations */

inline mark(key) { pending[key] = 1 }

active proctype Writer() {      /* with decoder.mark */
	byte writes, ddl; bit c;
	do
	:: atomic { writes < WRITES -> writes++; customerOfOrder = !customerOfOrder; version[ORDER]++; mark(ORDER) }
	:: atomic { writes < WRITES -> writes++;
		if :: c = 0 :: c = 1 fi;
		version[CUSTOMER(c)]++; mark(CUSTOMERS); when(known % 2, mark(CUSTOMER(c))); c = 0
	   }
	:: atomic { ddl < DDL -> ddl++; indexed = !indexed }
	:: atomic { ddl < DDL -> ddl++; version[SCHEMA]++ }
	od
}

active proctype Cache() {
	byte k, evictions;
	do
	:: atomic { select (k : 0 .. KEYS - 1);
		if
		:: due[k] || pending[k] -> due[k] = 0; pending[k] = 0; marker[k] = 0; when(k == SCHEMA && copy, copyVoid = 1)  /* session.invalidate */
		:: evictions < EVICTIONS && marker[k] -> evictions++; marker[k] = 0
		:: else
		fi; k = 0
	   }
	od
}

active proctype Heart() {
	byte promised[KEYS], k, beats;
	do
	:: atomic { marker[SCHEMA] == 0 -> marker[SCHEMA] = made; made++; announced = known }  /* heart.announce */
	:: atomic { beats < BEATS -> beats++;                                /* session.Inspect, and the heartbeat's commit */
		when(CATALOG != known && rule(WatchCatalog), mark(SCHEMA)); known = CATALOG;
		for (k : 0 .. KEYS - 1) { promised[k] = version[k]; due[k] = pending[k]; pending[k] = 0 }
	   }
	   atomic { !(due[0] || due[1] || due[2] || due[3] || due[4] || copyVoid && rule(AwaitCopy)) ->
		for (k : 0 .. KEYS - 1) { floor[k] = promised[k]; promised[k] = 0 }
	   }
	od
}

#if COPIES
active proctype Holder() {      /* Checker.keepCopy. A loader that uses the copy is one that has paused */
	atomic { marker[SCHEMA] -> copy = marker[SCHEMA] }
	atomic { copy = 0; copyVoid = 0 }
}

active proctype Waiter() {      /* wait.look, with executor.leaseGet */
	byte k;
	atomic { marker[SCHEMA] == 0 && (copy == 0 || without(HoldAbsent)) -> for (k : 0 .. KEYS - 1) { floor[k] = version[k] } }
}
#endif

inline readMarker(key) {        /* Checker.ReadMarkers */
	atomic { when(marker[key] == 0, marker[key] = (rule(RandomMarkers) -> made : 1); made++); v.part[key] = marker[key] }
}
#define runStatement() atomic { v.order = version[ORDER]; v.whose = customerOfOrder; v.customer = version[CUSTOMER(v.whose)]; v.schema = version[SCHEMA] }

active proctype Loader() {      /* Load.prepare */
	Value v; byte loads, k; bit found;
	do
	:: atomic { loads < LOADS && marker[SCHEMA] -> loads++; v.part[SCHEMA] = marker[SCHEMA]; k = announced }  /* DB.adopt */
	   if
	   :: derivedFor == v.part[SCHEMA] || derivedFor && without(DeriveAgain)
	   :: else -> atomic { CATALOG == k || without(CompareCatalog) -> byRow = indexed; derivedFor = v.part[SCHEMA] }  /* DB.ask */
	   fi;
	   when(without(MarkersFirst), runStatement());
	   when(without(ProbeSecond), found = customerOfOrder);
	   readMarker(ORDER);
	   if
	   :: byRow -> when(rule(ProbeSecond), found = customerOfOrder);     /* Search.Next */
		readMarker(CUSTOMER(found))
	   :: else -> readMarker(CUSTOMERS)
	   fi;
	   when(rule(MarkersFirst), runStatement());
	   atomic {                                                          /* the fill. Nothing invalidates the value's own key */
		when(without(Announcement), v.part[SCHEMA] = 0);
		for (k : 0 .. KEYS - 1) { cached.part[k] = v.part[k]; v.part[k] = 0 }
		cached.order = v.order; cached.customer = v.customer; cached.schema = v.schema; cached.whose = v.whose; cached.stored = 1;
		v.order = 0; v.customer = 0; v.schema = 0; v.whose = 0; found = 0
	   }
	od
}

/* check.judge. Its peeks are not simultaneous, but a marker never returns to a value, so the first of them decides. */
#define SAME(k) (cached.part[k] == 0 || cached.part[k] == marker[k] || cached.part[k] == SEEN(k) || marker[k] == 0 && without(AbsentIsChanged))

active proctype Check() {       /* any read, at any moment */
	atomic { cached.stored && SAME(0) && SAME(1) && SAME(2) && SAME(3) && SAME(4) ->
		assert(cached.order >= floor[ORDER] && cached.customer >= floor[CUSTOMER(cached.whose)] && cached.schema >= floor[SCHEMA])
	}
}

/* A result in a client's memory, with one marker, and the list of changes of the marker's node. Any process may pause between two steps.
 *
 * A read from the owner shows every change that has had its effect, as leases.pml and markers.pml show. A lease ends for its client before it ends
 * for the node, as copies.pml shows. A hit must show every change that was acknowledged before its call began.
 *
 * bounds: REQUESTS=3 CALLS=2
 */
mtype = { Nothing,
	ListAbsent,    /* a change is listed even if the marker was evicted */
	FlushRestarts, /* a flush restarts the list, in the same step */
	MoveRestarts,  /* so does a shard that leaves */
	OnlyServed,    /* a result is kept only if the list covers its shard */
	NeedSession,   /* a node without a session confirms nothing */
	GapRestarts,   /* a position that the ring has lost counts as a restart */
	AwaitLease,    /* a change is acknowledged after the lease */
	MoveAwaits,    /* a move is completed after the lease */
	GrantAtOnce,   /* reading the list and granting the lease are one step */
	MarkFirst,     /* a reader takes its mark before it reads */
	AfterCall,     /* without a lease, a hit needs a list that was requested after its call began */
	ApplyFirst     /* a list is applied before its lease is used */
};
#include "rules.h"

byte version, acknowledged;
bool owns = true, session = true, elsewhere, evicted;  /* the node */
bool listed, restarted = true;                         /* its list, since the client's position */
byte lease;                                            /* the request whose lease lasts, or 0 */
byte requests, viewed, replies, changedAt;             /* the client */
bool covered;

active [2] proctype Writer() {                         /* each of two followers, or an operator */
	byte own, held;
	atomic {
		if
		:: owns && session -> listed = listed || !evicted || rule(ListAbsent); held = lease    /* Lists.Add */
		:: owns && session -> restarted = restarted || rule(FlushRestarts); held = lease       /* Lists.Restart */
		:: elsewhere
		fi;
		version++; own = version
	}
	atomic { held == 0 || lease != held || without(AwaitLease) -> when(own > acknowledged, acknowledged = own) }
}

active proctype Fault() {
	byte held;
	if
	:: evicted = true
	:: atomic { listed = false; restarted = restarted || rule(GapRestarts) }
	:: atomic { lease == 0 -> session = false; elsewhere = true }
	:: atomic { owns = false; restarted = restarted || rule(MoveRestarts); held = lease }      /* Owner.updateVouching */
	   atomic { held == 0 || lease != held || without(MoveAwaits) -> elsewhere = true }
	fi
}

active proctype Clock() {
	do
	:: atomic { lease -> lease = 0 }
	od
}

active proctype Asker() {                              /* changeLists.ask, for any call */
	bool news, serves;
	do
	:: atomic { requests < REQUESTS -> requests++ }
	   atomic {                                        /* Lists.Read */
		session || without(NeedSession) -> news = listed || restarted; serves = owns; listed = false; restarted = false;
		when(rule(GrantAtOnce), lease = requests)
	   }
	   when(without(GrantAtOnce), lease = requests);
	   when(without(ApplyFirst), viewed = requests);
	   atomic { replies++; when(news, changedAt = replies); covered = serves; news = false }
	   viewed = requests
	od
}

active proctype Reader() {
	byte calls, floor, before, leased, mark, value;
	bool kept;
	do
	:: atomic { calls < CALLS -> calls++; floor = acknowledged; before = requests; leased = lease }
	   if
	   :: kept && (viewed > before || leased && viewed == leased || without(AfterCall)) ->     /* Memory.Find */
	      assert(changedAt > mark || value >= floor)
	   :: mark = replies;
	      value = version;
	      when(without(MarkFirst), mark = replies);
	      kept = covered || without(OnlyServed)                                                /* Memory.Keep */
	   fi
	od
}

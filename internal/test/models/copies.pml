/* The times of a holder's lease: one key, one holder that acknowledges no recall, two writers, and an owner that may change. Any process may pause
 * between two steps, while time goes on. recalls.pml has the notices.
 *
 * Each timer has the ticks that it has left. A grant lasts LENGTH by the holder's clock, which may be one tick slower than all others.
 *
 * bounds: WRITERS=2 GRANTS=2 OWNERS=1
 * bounds: WRITERS=1 GRANTS=2 OWNERS=2
 */
mtype = { Nothing,
	FromRequest,   /* the holder counts a grant from its request, not from the reply */
	BothClocks,    /* it also reads the wall clock, because the monotonic one stops while a machine sleeps */
	AllowForDrift, /* the owner waits longer than a grant lasts */
	HoldInvalidation, /* the reply to ld waits for the copies */
	HoldIntent,    /* so does the reply to lw */
	KeepNote,      /* the note stays for a second writer, and after an eviction */
	AwaitEarly,    /* after an early reply, the writer's client waits instead */
	WithinSession, /* no copy outlasts the owner's session */
	MoveWaits,     /* a move waits for the copies */
	StopWaits      /* so does a clean stop, which gives the session back early */
};
#include "rules.h"
#define NONE 255
#define LENGTH 1                                     /* shard.NearLength */
#define WAIT (LENGTH + rule(AllowForDrift))          /* shard.NearWait */
#define SESSION 3

byte db, floor;                 /* the row's version; no read may be older than floor (P2, P3) */
byte value = 0, intents; bit open = 1;
byte note, session = SESSION, hold[WRITERS];         /* timers of the owner and the writers */
byte copy = NONE, monotonic, wall; bit slow;         /* the holder; slow: its clocks will lose a tick */

inline count(timer) { when(timer > 0, timer--) }
#define SERVES (open && session > 0)                 /* localShard.checkGate */

active proctype Time() {
	bit asleep;
	do
	:: atomic {
		count(note); count(session); count(hold[0]); when(WRITERS > 1, count(hold[WRITERS - 1]));
		if :: asleep = 0 :: asleep = 1 fi;
		if
		:: slow -> slow = 0
		:: else -> count(wall); when(!asleep, count(monotonic))
		fi;
		asleep = 0
	   }
	:: atomic { SERVES -> session = SESSION }        /* Owner.Extend */
	:: atomic { SERVES && !intents && value == NONE -> value = db }  /* a fill, which leases.pml shows to be right */
	:: atomic { value != NONE -> value = NONE; when(without(KeepNote), note = 0) }  /* an eviction */
	od
}

#define startClocks() monotonic = LENGTH; wall = LENGTH; if :: slow = 1 :: slow = 0 fi

active proctype Holder() {      /* each grant is a copy with its lease */
	byte granted = NONE, n;
	do
	:: atomic { n < GRANTS -> n++; copy = NONE; startClocks() }
	   atomic { SERVES && !intents && value != NONE && (session >= WAIT || without(WithinSession)) ->  /* Table.grantNear, Owner.Vouch */
		granted = value; note = WAIT
	   }
	   atomic { copy = granted; granted = NONE; when(without(FromRequest), startClocks()) }
	od
}

inline reply(w, holds) {        /* Caller.holdReply */
	hold[w] = (holds -> note : 0);
	when(without(KeepNote), note = 0)
}

inline awaitReply(w) {
	if
	:: hold[w] == 0                                  /* the node has held it back */
	:: hold[w] > 0 ->                                /* it came early, with the time to wait: copywait.Until */
		hold[w] == 0 || without(AwaitEarly)
	fi
}

active [WRITERS] proctype Writer() {
	byte w = _pid % WRITERS, version;
	if
	:: atomic { db++; version = db }                 /* COMMIT, and then ld */
	   atomic { SERVES -> value = NONE; reply(w, rule(HoldInvalidation)) }
	   awaitReply(w);
	   atomic { when(version > floor, floor = version); version = 0 }
	:: atomic { SERVES -> value = NONE; intents++; reply(w, rule(HoldIntent)) }  /* lw, COMMIT and lc */
	   awaitReply(w);
	   atomic { db++; floor = db }
	   atomic { SERVES -> intents-- }                /* the intent stays until then, if only as a doubt */
	fi
}

active proctype Owners() {
	byte n;
	do
	:: n < OWNERS ->
		if
		:: atomic { session == 0 -> value = NONE }   /* a crash or a partition: the leader has waited for the session to expire */
		:: atomic { SERVES -> open = 0 }             /* Owner.Leave, agent.continueMove */
		   note == 0 || without(MoveWaits)
		:: atomic { SERVES -> open = 0 }             /* Owner.AwaitNearCopies */
		   note == 0 || without(StopWaits)
		fi;
		atomic { n++; note = 0; session = SESSION; open = 1 }  /* Owner.Open: the new owner knows of no copy */
	od
}

active proctype Check() {       /* a hit of that client, at any moment */
	atomic { copy != NONE && monotonic > 0 && (wall > 0 || without(BothClocks)) -> assert(copy >= floor) }
}

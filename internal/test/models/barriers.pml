/* Writes through one connector. Any process may pause between two steps.
 *
 * The follower is reduced to what follower.pml and markers.pml show: it passes the commits in order, a hit lacks none that it has passed, and it
 * confirms a barrier only after all commits from before its sending. A read through this connector must show each write that has returned. A read
 * elsewhere must show each one whose barrier was confirmed. A lock counts like a returned write for all commits before its grant.
 *
 * bounds: WRITES=2 FAILURES=1
 */
mtype = { Nothing,
	AfterCommit,   /* a write asks for its barrier after its commit */
	OnlyUnsent,    /* it shares only a barrier that is not sent yet */
	PassThrough,   /* after a write without confirmation, the connector reads the database */
	LastWrite,     /* it does so until the barrier of the last such write has succeeded */
	AfterGrant,    /* a lock asks for its barrier after its grant */
	OweForLock,    /* until that has passed, the connector reads the database */
	OnlySuccess    /* a barrier that has failed does not count */
};
#include "rules.h"

byte commits, followed;         /* the log, and how far the follower is */
byte count, next, sent;         /* numbers of barriers; 0 is none */
byte owed, passed;
byte returned, confirmed;       /* the newest such commits */

#define MAX(a, b) (a > b -> a : b)

inline request(own) {           /* Queue.Request */
	atomic { when(next == 0, count++; next = count); own = (sent && without(OnlyUnsent) -> sent : next) }
}

active [2] proctype Writer() {  /* conn.settle */
	byte writes, commit, own;
	do
	:: writes < WRITES -> writes++;
	   when(without(AfterCommit), request(own));
	   atomic { commits++; commit = commits }
	   when(rule(AfterCommit), request(own));
	   atomic {                 /* Queue.Await, which may stop waiting at any time */
		if
		:: passed >= own -> confirmed = MAX(confirmed, commit)
		:: else -> when(rule(LastWrite) || owed <= passed, owed = MAX(owed, own))
		fi;
		returned = MAX(returned, commit); commit = 0; own = 0
	   }
	od
}

active proctype Locker() {      /* Conn.gotLock */
	byte before, own;
	when(without(AfterGrant), request(own));
	before = commits;
	when(rule(AfterGrant), request(own));
	atomic { when(rule(OweForLock), owed = MAX(owed, own)); returned = MAX(returned, before); before = 0; own = 0 }
}

active proctype Sender() {      /* Queue.run */
	byte position, failures;
	do
	:: atomic { next -> sent = next; next = 0 }
	   position = commits;
	   atomic {                 /* Queue.finish */
		if
		:: followed >= position -> passed = sent
		:: failures < FAILURES -> failures++; request(position);
			when(without(OnlySuccess), passed = sent)
		fi;
		sent = 0; position = 0
	   }
	od
}

active proctype Follower() {
	do
	:: atomic { followed < commits -> followed++ }
	od
}

active proctype Read() {        /* query.examine, at any moment */
	assert(followed >= confirmed && (followed >= returned || owed > passed && rule(PassThrough)))
}

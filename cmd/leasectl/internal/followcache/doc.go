// Package followcache is the cache as a follower sees it: invalidations go to the client ports, and proofs to an admin port that
// replies. It knows nothing of the database.
package followcache

// Package edit decides memcached's conditional commands, such as cas, append and incr, under the lock of the key's bucket.
//
// It composes no replies: the caller reads the result from the [Editor].
package edit

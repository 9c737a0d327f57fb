// Package certs has the certificates of a cluster, and the TLS settings that follow from them.
//
// A certificate has a [Role]. A [Store] holds that of a node and the authorities that it trusts, and
// follows changes of their [Files]. [Nodes] secures the connections between nodes. An [Authority]
// issues certificates, also to a new node that shows a [Token].
//
// All connections use TLS 1.3. Sessions are never resumed, so each connection is checked against the
// authorities of that moment. That costs a signature for each connection; a cache's connections
// live long.
package certs

// Package certs manages the certificates of a cluster, and derives TLS settings from them.
//
// A certificate has a [Role]. A [Store] holds a node's certificate and the authorities that the node
// trusts, and reloads them when their [Files] change. [Nodes] secures the connections between nodes. An [Authority]
// issues certificates, also to a new node that presents a [Token].
//
// All connections use TLS 1.3. Sessions are never resumed, so each connection is checked against the
// current authorities. That costs a signature for each connection, which is acceptable because a
// cache's connections are long-lived.
package certs

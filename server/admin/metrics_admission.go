package admin

import "github.com/leasecache/leasecache/server"

var (
	tlsHandshakes  = desc("tls_handshakes_total", "TLS handshakes of clients, by outcome: ok or error.", "outcome")
	plaintextConns = desc("plaintext_connections_total", "Clients without TLS on a port with TLS, by result: accepted or rejected. When accepted stays flat, TLS can be required.", "result")
	notAdmitted    = desc("connections_not_admitted_total", "Client connections closed before their first command, by reason: address_limit, handshake_timeout (TLS or login) or login_overflow.", "reason")
	shedReads      = desc("reads_shed_total", "Reads rejected because this node was overloaded.")
)

func (out metricSink) admission(c *server.Snapshot) {
	out.counter(tlsHandshakes, int64(c.Handshakes), "ok")
	out.counter(tlsHandshakes, int64(c.HandshakeFailures), "error")
	out.counter(plaintextConns, int64(c.PlaintextAccepted), "accepted")
	out.counter(plaintextConns, int64(c.PlaintextRejected), "rejected")
	out.counter(notAdmitted, int64(c.RejectedByAddress), "address_limit")
	out.counter(notAdmitted, int64(c.HandshakeTimeouts), "handshake_timeout")
	out.counter(notAdmitted, int64(c.LoginOverflows), "login_overflow")
	out.counter(shedReads, int64(c.Shed))
}

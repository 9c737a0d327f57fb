package standin

import (
	"cmp"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
)

// tlsFlags holds -Z and its suboptions.
type tlsFlags struct {
	on            bool
	cert, key, ca string
	verify        int // of client certificates: 0 none, 1 optional, 2 and 3 required
}

// tlsSuboption applies a suboption that begins with ssl_.
func (s *flags) tlsSuboption(whole, name, value string) error {
	switch name {
	case "ssl_chain_cert":
		s.tls.cert = value
	case "ssl_key":
		s.tls.key = value
	case "ssl_ca_cert":
		s.tls.ca = value
	case "ssl_verify_mode":
		if len(value) != 1 || value < "0" || value > "3" {
			return refuse(1, "ssl_verify_mode must be 0 (no client certificates), 1 (optional), or 2 or 3 (required)")
		}
		s.tls.verify = atoi(value)
	case "ssl_keyformat", "ssl_ciphers", "ssl_wbuf_size", "ssl_session_cache", "ssl_kernel_tls", "ssl_min_version":
		s.ignored = append(s.ignored, "-o "+whole)
		return nil
	default:
		return refuse(1, "Illegal suboption \"%s\"", whole)
	}
	if value == "" {
		return refuse(1, "Missing %s argument", name)
	}
	return nil
}

// apply translates the options.
func (t tlsFlags) apply(cfg *config.Config) error {
	switch {
	case t == tlsFlags{}:
		return nil
	case !t.on:
		return refuse(exitUsage, "the ssl_ options need -Z: without it nothing is encrypted")
	case t.cert == "":
		return refuse(exitUsage, "-Z needs a certificate: add -o ssl_chain_cert=FILE,ssl_key=FILE")
	case t.verify > 0 && t.ca == "":
		return refuse(exitUsage, "ssl_verify_mode needs a CA certificate to verify clients: add -o ssl_ca_cert=FILE")
	}
	cfg.TLSCert, cfg.TLSKey = t.cert, cmp.Or(t.key, t.cert)
	if t.verify > 0 {
		cfg.TLSCA = t.ca
	}
	if t.verify > 1 {
		cfg.TLSClientCerts = "require"
	}
	return nil
}

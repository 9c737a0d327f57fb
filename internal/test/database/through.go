package database

// DSNThrough is DSN for connections through a proxy.
func (s *Server) DSNThrough(p *Proxy, database string) string { return s.kind.dsn(p.Addr(), database) }

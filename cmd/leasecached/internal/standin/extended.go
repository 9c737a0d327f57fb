package standin

import (
	"slices"
	"strconv"
	"strings"
)

// extended parses the value of -o: options separated by commas, some with a value.
func (s *flags) extended(value string) error {
	for value != "" {
		var one string
		one, value, _ = strings.Cut(value, ",")
		if err := s.suboption(one); err != nil {
			return err
		}
	}
	return nil
}

func (s *flags) suboption(one string) error {
	name, value, given := strings.Cut(one, "=")
	if strings.HasPrefix(name, "ssl_") {
		return s.tlsSuboption(one, name, value)
	}
	switch name {
	case "idle_timeout":
		if !given {
			return refuse(1, "Missing numeric argument for idle_timeout")
		}
		s.idle = max(0, atoi(value))
		return nil
	case "no_lru_maintainer", "no_modern":
		s.noMaint = true
	case "lru_maintainer":
		s.noMaint = false
	}
	if slices.Contains(strings.Fields(silentSuboptions), name) {
		return nil
	}
	i := slices.IndexFunc(valueSuboptions, func(o valueSuboption) bool { return o.name == name })
	if i < 0 && !slices.Contains(strings.Fields(plainSuboptions), name) {
		// Options of extstore and the proxy are unknown here, as they are in a memcached
		// that was built without them.
		return refuse(1, "Illegal suboption \"%s\"", one)
	}
	s.ignored = append(s.ignored, "-o "+one)
	if i < 0 {
		return nil
	}
	wrong := valueSuboptions[i].missing
	if given {
		wrong = valueSuboptions[i].invalid(s, value)
	}
	if wrong != "" {
		return refuse(1, "%s", wrong)
	}
	return nil
}

// Suboptions without a value. The silent ones ask for what leasecached does anyway, or
// are not worth a log line. The plain ones are logged as ignored.
const (
	silentSuboptions = "maxconns_fast modern inline_ascii_resp no_inline_ascii_resp track_sizes " +
		"no_drop_privileges relaxed_privileges lru_crawler lru_maintainer slab_reassign resp_obj_mem_limit"
	plainSuboptions = "no_maxconns_fast no_modern no_hashexpand no_slab_reassign no_slab_automove no_chunked_items " +
		"no_lru_crawler no_lru_maintainer drop_privileges sock_cookie_id slab_sizes"
)

// valueSuboption is a suboption whose value memcached checks.
type valueSuboption struct {
	name    string
	missing string // message if the value is missing; "" if it is optional
	invalid func(s *flags, value string) string
}

// within checks that a number is from least to most. It returns the message wrong, or "".
func within(least, most int, wrong string) func(*flags, string) string {
	return func(_ *flags, value string) string {
		if n := atoi(value); n < least || n > most {
			return wrong
		}
		return ""
	}
}

// percent returns the parser of an option that is a percentage. It also stores the value, because check adds up two of them.
func percent(field func(*flags) *int, wrong string) func(*flags, string) string {
	return func(s *flags, value string) string {
		*field(s) = atoi(value)
		return within(1, 79, wrong)(s, value)
	}
}

// positive checks that a fraction is above 0 and at most most.
func positive(most float64, wrong string) func(*flags, string) string {
	return func(_ *flags, value string) string {
		if f := atof(value); !(f > 0 && f <= most) {
			return wrong
		}
		return ""
	}
}

func unsigned(wrong string) func(*flags, string) string {
	return func(_ *flags, value string) string {
		if _, err := strconv.ParseUint(value, 10, 32); err != nil {
			return wrong
		}
		return ""
	}
}

const noMaximum = 1e300

var valueSuboptions = []valueSuboption{
	{"hashpower", "Missing numeric argument for hashpower", func(_ *flags, value string) string {
		switch n := atoi(value); {
		case n < 12:
			return "Initial hashtable multiplier of " + strconv.Itoa(n) + " is too low"
		case n > 32:
			return "Initial hashtable multiplier of " + strconv.Itoa(n) + " is too high\n" +
				"Choose a value based on \"STAT hash_power_level\" from a running instance"
		}
		return ""
	}},
	{"hash_algorithm", "Missing hash_algorithm argument", func(_ *flags, value string) string {
		switch value {
		case "jenkins", "murmur3", "xxh3":
			return ""
		}
		return "Unknown hash_algorithm option (jenkins, murmur3, xxh3)"
	}},
	{"slab_automove", "", within(0, 2, "slab_automove must be between 0 and 2")},
	{"slab_automove_ratio", "Missing slab_automove_ratio argument", positive(1, "slab_automove_ratio must be > 0 and < 1")},
	{"slab_automove_window", "Missing slab_automove_window argument", within(3, 1800, "slab_automove_window must be > 2 and < 1800")},
	{"slab_chunk_max", "Missing slab_chunk_max argument", func(_ *flags, value string) string {
		switch n, err := strconv.ParseInt(value, 10, 32); {
		case err != nil:
			return "could not parse argument to slab_chunk_max"
		case n <= 0:
			return "slab_chunk_max must be >= 0"
		case n > 1<<10:
			return "slab_chunk_max must be specified in kilobytes."
		}
		return ""
	}},
	{"tail_repair_time", "Missing numeric argument for tail_repair_time", within(10, 1<<31-1, "Cannot set tail_repair_time to less than 10 seconds")},
	{"lru_crawler_sleep", "Missing lru_crawler_sleep value", within(0, 1_000_000, "LRU crawler sleep must be between 0 and 1 second")},
	{"lru_crawler_tocrawl", "Missing lru_crawler_tocrawl value", unsigned("lru_crawler_tocrawl takes a numeric 32bit value")},
	{"hot_lru_pct", "Missing hot_lru_pct argument", percent(func(s *flags) *int { return &s.hotPct }, "hot_lru_pct must be > 1 and < 80")},
	{"warm_lru_pct", "Missing warm_lru_pct argument", percent(func(s *flags) *int { return &s.warmPct }, "warm_lru_pct must be > 1 and < 80")},
	{"hot_max_factor", "Missing hot_max_factor argument", positive(noMaximum, "hot_max_factor must be > 0")},
	{"warm_max_factor", "Missing warm_max_factor argument", positive(noMaximum, "warm_max_factor must be > 0")},
	{"temporary_ttl", "Missing temporary_ttl argument", func(s *flags, _ string) string { s.tempTTL = true; return "" }},
	{"watcher_logbuf_size", "Missing watcher_logbuf_size argument", unsigned("could not parse argument to watcher_logbuf_size")},
	{"worker_logbuf_size", "Missing worker_logbuf_size argument", unsigned("could not parse argument to worker_logbuf_size")},
	{"read_buf_mem_limit", "Missing read_buf_mem_limit argument", unsigned("could not parse argument to read_buf_mem_limit")},
}

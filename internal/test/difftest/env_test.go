package difftest

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// keyCount is the number of keys of a round: few, so that commands meet.
const keyCount = 8

// prefixLen is the length of the prefix that the keys of one run share with no other run. Six bytes are
// eight of base64, so that the prefix is the same in all keys in both forms.
const prefixLen = 6

// keyName returns the i-th key of a round: short ones, one with bytes that only base64 can carry, and one of
// the greatest length.
func keyName(prefix string, i int) string {
	switch i {
	case keyCount - 1:
		return prefix + strings.Repeat("L", 250-len(prefix))
	case keyCount - 2:
		return prefix + "\x00\x01 \xff"
	}
	return prefix + string(rune('a'+i))
}

// env has the values of a template's placeholders on one server:
//
//	${k3}            the key number 3
//	${b3}            the same in base64
//	${q186}          a key of 186 bytes in base64
//	${p} ${bp}       the prefix of all keys, and in base64
//	${c3}            the version of key 3 that this server showed last
//	${c3+1} ${c3-1}  its neighbours, if the previous step showed it: later, the server may have
//	                 given these numbers to other versions
//	${now+100}       a Unix time, by this server's clock
//	${x*1000}        a thousand times x
//
// A version that was not shown is unknownVersion.
type env struct {
	prefix   string
	now      time.Time
	versions [keyCount]uint64
	fresh    [keyCount]bool // shown by the previous step
}

// unknownVersion is no version of any server: memcached counts from 1 and is far above it when a test
// begins, and leasecached's numbers are large.
const unknownVersion = 77

var placeholder = regexp.MustCompile(`(?s)\$\{([^}]*)\}`)

func (e *env) render(template string) string {
	return placeholder.ReplaceAllStringFunc(template, func(s string) string { return e.value(s[2 : len(s)-1]) })
}

func (e *env) value(name string) string {
	if text, count, ok := strings.Cut(name, "*"); ok {
		return strings.Repeat(text, atoi(count))
	}
	encoded := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	switch name[0] {
	case 'p':
		return e.prefix
	case 'k':
		return keyName(e.prefix, atoi(name[1:]))
	case 'q':
		return encoded(e.prefix + strings.Repeat("Q", atoi(name[1:])-prefixLen))
	case 'b':
		if name == "bp" {
			return encoded(e.prefix)
		}
		return encoded(keyName(e.prefix, atoi(name[1:])))
	case 'n':
		return strconv.FormatInt(e.now.Unix()+int64(atoi(strings.TrimPrefix(name, "now"))), 10)
	case 'c':
		key, off := name[1]-'0', 0
		if len(name) > 2 {
			off = atoi(name[2:])
		}
		if e.versions[key] == 0 || off != 0 && !e.fresh[key] {
			return strconv.Itoa(unknownVersion)
		}
		return strconv.FormatUint(e.versions[key]+uint64(off), 10)
	}
	panic("difftest: unknown placeholder ${" + name + "}")
}

func atoi(s string) int {
	n, err := strconv.Atoi(s)
	if err != nil {
		panic(fmt.Sprintf("difftest: template: %v", err))
	}
	return n
}

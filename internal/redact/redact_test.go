package redact

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAddress(t *testing.T) {
	for addr, want := range map[string]string{
		"memcached://ann:secret@cache:11211": "memcached://xxxxx@cache:11211",
		"ann:s/e,c@r e\nt://@cache":          "xxxxx@cache",
		"secret@cache:11211":                 "xxxxx@cache:11211",
		"cache:11211,Password=se@cr et":      "cache:11211,Password=xxxxx",
		"[fe80::1%eth0]:11211":               "[fe80::1%eth0]:11211",
		"http://password.example.com:1":      "http://password.example.com:1",
	} {
		require.Equal(t, want, Address(addr))
		require.Equal(t, want == addr, CheckAddress(addr) == nil)
	}
}

func TestArgument(t *testing.T) {
	for arg, want := range map[string]string{
		"ann:secret@cache:11211":        "xxxxx@cache:11211",
		"cache:11211?password=secret":   "cache:11211?password=xxxxx",
		"Server=db;Pwd=secret":          "Server=db;Pwd=xxxxx",
		"/run/a:b/leasecached@1/m.toml": "/run/a:b/leasecached@1/m.toml",
		"product@acme:7":                "product@acme:7",
		"/etc/leasecached@1.toml":       "/etc/leasecached@1.toml",
	} {
		require.Equal(t, want, Argument(arg))
	}
}

func TestText(t *testing.T) {
	for text, want := range map[string]string{
		`unknown command "postgres://u:se@c/ret@db/shop" for x`: `unknown command "postgres://u:xxxxx@db/shop" for x`,
		`host=db password = 'se\'c ret' port=1`:                 `host=db password = xxxxx port=1`,
		`postgres://u@db?password=secret&sslmode=x`:             `postgres://u@db?password=xxxxx&sslmode=x`,
		`redis://:123@db redis://u:1a/b@db`:                     `redis://:xxxxx@db redis://u:xxxxx@db`,
		`port=x password=my\ se&cret user=u`:                    `port=x password=xxxxx user=u`,
		`password="my secret" user=u`:                           `password=xxxxx user=u`,
		`usage: "app:se@c:ret@tcp(db:3306)/shop"`:               `usage: "app:xxxxx@tcp(db:3306)/shop"`,
		`app:/s@unix(/run/db)/shop`:                             `app:xxxxx@unix(/run/db)/shop`,
		`no key page:/users/@/x`:                                `no key page:/users/@/x`,
		`no key reset:password=1&user=7`:                        `no key reset:password=xxxxx&user=7`,
		`postgres://app@/shop app@tcp(db:3306)/shop`:            `postgres://app@/shop app@tcp(db:3306)/shop`,
		`no key https://example.com:8080/@ann`:                  `no key https://example.com:8080/@ann`,
		`no key user:ann@example.com`:                           `no key user:ann@example.com`,
	} {
		require.Equal(t, want, Text(text))
	}
}

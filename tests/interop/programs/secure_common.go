// What the Go clients share that log in over TLS: argv = bootstrap, CA file, password, token.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"os"
	"sync"
	"time"
)

const longerThanASession = 2500 * time.Millisecond

// users says who can log in with which mechanism.
var users = map[string]string{
	"SCRAM-SHA-256": "admin", "SCRAM-SHA-512": "other", "PLAIN": "admin", "OAUTHBEARER": "admin",
}

func tlsConfig() *tls.Config {
	text, err := os.ReadFile(os.Args[2])
	must(err)
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(text)
	return &tls.Config{RootCAs: pool}
}

// withEachMechanism visits the broker with all of them at once, and prints one JSON line: mechanism → records received.
func withEachMechanism(visit func(mechanism string) []string) {
	found := map[string][]string{}
	var lock sync.Mutex
	var all sync.WaitGroup
	for mechanism := range users {
		all.Go(func() {
			records := visit(mechanism)
			lock.Lock()
			defer lock.Unlock()
			found[mechanism] = records
		})
	}
	all.Wait()
	must(json.NewEncoder(os.Stdout).Encode(found))
}

// franz-go over TLS with every mechanism.
package main

import (
	"context"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func login(mechanism string) sasl.Mechanism {
	user, password := users[mechanism], os.Args[3]
	switch mechanism {
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	case "PLAIN":
		return plain.Auth{User: user, Pass: password}.AsMechanism()
	}
	return oauth.Auth{Token: os.Args[4]}.AsMechanism()
}

func main() {
	withEachMechanism(func(mechanism string) (found []string) {
		ctx, cancel := context.WithTimeout(context.Background(), deadline)
		defer cancel()
		topic := "franz-" + mechanism
		client, err := kgo.NewClient(
			kgo.SeedBrokers(os.Args[1]),
			kgo.DialTLSConfig(tlsConfig()),
			kgo.SASL(login(mechanism)),
			kgo.DefaultProduceTopic(topic),
			kgo.ConsumeTopics(topic),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
			kgo.AllowAutoTopicCreation(),
		)
		must(err)
		defer client.Close()
		must(client.ProduceSync(ctx, kgo.StringRecord("one")).FirstErr())
		time.Sleep(longerThanASession)
		must(client.ProduceSync(ctx, kgo.StringRecord("two")).FirstErr())
		for len(found) < 2 {
			fetches := client.PollFetches(ctx)
			must(ctx.Err())
			fetches.EachRecord(func(record *kgo.Record) { found = append(found, string(record.Value)) })
		}
		return found
	})
}

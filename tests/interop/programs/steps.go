// A transactional producer of franz-go, step by step: argv = bootstrap, topic. A line says what to do next, the answer is "done".
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	bootstrap, topic := os.Args[1], os.Args[2]
	ctx := context.Background()
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(bootstrap, ",")...),
		kgo.DefaultProduceTopic(topic),
		kgo.TransactionalID(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
	)
	must(err)
	send := func(values []string) bool {
		var failed atomic.Bool
		for at, value := range values {
			record := &kgo.Record{Partition: int32(at % 3), Value: []byte(value)}
			client.Produce(ctx, record, func(_ *kgo.Record, err error) {
				if err != nil {
					failed.Store(true)
				}
			})
		}
		must(client.Flush(ctx))
		return !failed.Load()
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); fmt.Println("done") {
		words := strings.Fields(lines.Text())
		switch words[0] {
		case "begin":
			must(client.BeginTransaction())
		case "send":
			// While nobody coordinates it, a first transaction fails: franz-go wants it aborted, and begun again.
			for !send(words[1:]) {
				must(client.EndTransaction(ctx, kgo.TryAbort))
				must(client.BeginTransaction())
			}
		case "commit":
			must(client.EndTransaction(ctx, kgo.TryCommit))
		case "abort":
			must(client.EndTransaction(ctx, kgo.TryAbort))
		}
	}
}

// Transactions of franz-go, with its own defaults: argv = bootstrap, topic (3 partitions). Prints what readers of committed records see.
package main

import (
	"context"
	"fmt"
	"os"
	"sort"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func write(ctx context.Context, client *kgo.Client, end kgo.TransactionEndTry, values ...string) {
	must(client.BeginTransaction())
	for at, value := range values {
		client.Produce(ctx, &kgo.Record{Partition: int32(at % 3), Value: []byte(value)}, nil)
	}
	must(client.Flush(ctx))
	must(client.EndTransaction(ctx, end))
}

func main() {
	bootstrap, topic := os.Args[1], os.Args[2]
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	client, err := kgo.NewClient(
		kgo.SeedBrokers(bootstrap),
		kgo.DefaultProduceTopic(topic),
		kgo.TransactionalID("go-"+topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
	)
	must(err)
	write(ctx, client, kgo.TryCommit, "a1", "a2", "a3")
	write(ctx, client, kgo.TryAbort, "dropped", "dropped")
	write(ctx, client, kgo.TryCommit, "b1", "b2")
	client.Close()

	reader, err := kgo.NewClient(
		kgo.SeedBrokers(bootstrap),
		kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	)
	must(err)
	var found []string
	take := func(patience time.Duration) {
		limited, stop := context.WithTimeout(ctx, patience)
		defer stop()
		reader.PollFetches(limited).EachRecord(func(record *kgo.Record) { found = append(found, string(record.Value)) })
	}
	until(func() bool { take(time.Second); return len(found) >= 5 }, "reading")
	take(time.Second)
	sort.Strings(found)
	fmt.Println("read " + strings.Join(found, ","))
}

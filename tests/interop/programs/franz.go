// franz-go, with its own defaults: argv = bootstrap, topic. Prints one JSON line with what it received.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// member is one of the group; its balancer is cooperative, so partitions come and go one by one.
type member struct {
	client *kgo.Client
	owned  atomic.Int64
}

func join(bootstrap, topic string, received *sync.Map) *member {
	m := &member{}
	moved := func(sign int64) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, changed map[string][]int32) {
			m.owned.Add(sign * int64(len(changed[topic])))
		}
	}
	client, err := kgo.NewClient(
		kgo.SeedBrokers(bootstrap),
		kgo.ConsumerGroup("group-"+topic),
		kgo.ConsumeTopics(topic),
		kgo.HeartbeatInterval(500*time.Millisecond),
		kgo.OnPartitionsAssigned(moved(1)),
		kgo.OnPartitionsRevoked(moved(-1)),
	)
	must(err)
	m.client = client
	go func() {
		for {
			fetches := client.PollFetches(context.Background())
			if fetches.IsClientClosed() {
				return
			}
			fetches.EachRecord(func(record *kgo.Record) { received.Store(string(record.Value), true) })
		}
	}()
	return m
}

func main() {
	bootstrap, topic := os.Args[1], os.Args[2]
	ctx := context.Background()
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.DefaultProduceTopic(topic))
	must(err)
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(ctx, partitions, 1, nil, topic)
	must(err)

	var batch []*kgo.Record
	for n := range records {
		batch = append(batch, kgo.KeyStringRecord(fmt.Sprintf("key-%d", n), fmt.Sprintf("value-%d", n)))
	}
	must(client.ProduceSync(ctx, batch...).FirstErr())

	var received sync.Map
	count := func() (n int) {
		received.Range(func(any, any) bool { n++; return true })
		return n
	}
	first := join(bootstrap, topic, &received)
	until(func() bool { return first.owned.Load() == partitions }, "the first assignment")
	second := join(bootstrap, topic, &received)
	until(func() bool { return first.owned.Load() == 2 && second.owned.Load() == 2 }, "the rebalance")
	until(func() bool { return count() == records }, "the delivery of every record")
	first.client.Close()
	second.client.Close()

	groups, err := admin.ListGroups(ctx)
	must(err)
	_, listed := groups["group-"+topic]
	_, err = admin.DeleteTopic(ctx, topic)
	must(err)
	must(json.NewEncoder(os.Stdout).Encode(map[string]any{"received": count(), "listed": listed}))
}

// sarama, with its own defaults: argv = bootstrap, topic. Prints one JSON line with what it received.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
)

func config() *sarama.Config {
	config := sarama.NewConfig()
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Net.MaxOpenRequests = 1 // sarama's condition for idempotence
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Group.Heartbeat.Interval = 500 * time.Millisecond
	return config
}

// member is one of the group, and handles its own sessions: one between two rebalances.
type member struct {
	group    sarama.ConsumerGroup
	topic    string
	owned    atomic.Int64
	received *sync.Map
}

func join(bootstrap, topic string, received *sync.Map) *member {
	group, err := sarama.NewConsumerGroup([]string{bootstrap}, "group-"+topic, config())
	must(err)
	m := &member{group: group, topic: topic, received: received}
	go func() {
		for {
			err := group.Consume(context.Background(), []string{topic}, m)
			if errors.Is(err, sarama.ErrClosedConsumerGroup) {
				return
			}
			must(err)
		}
	}()
	return m
}

func (m *member) Setup(session sarama.ConsumerGroupSession) error {
	m.owned.Store(int64(len(session.Claims()[m.topic])))
	return nil
}

func (m *member) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (m *member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		m.received.Store(string(message.Value), true)
		session.MarkMessage(message, "")
	}
	return nil
}

func main() {
	bootstrap, topic := os.Args[1], os.Args[2]
	admin, err := sarama.NewClusterAdmin([]string{bootstrap}, config())
	must(err)
	must(admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: partitions, ReplicationFactor: 1}, false))

	producer, err := sarama.NewSyncProducer([]string{bootstrap}, config())
	must(err)
	var batch []*sarama.ProducerMessage
	for n := range records {
		batch = append(batch, &sarama.ProducerMessage{
			Topic: topic,
			Key:   sarama.StringEncoder(fmt.Sprintf("key-%d", n)),
			Value: sarama.StringEncoder(fmt.Sprintf("value-%d", n)),
		})
	}
	must(producer.SendMessages(batch))
	must(producer.Close())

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
	must(first.group.Close())
	must(second.group.Close())

	groups, err := admin.ListConsumerGroups()
	must(err)
	_, listed := groups["group-"+topic]
	must(admin.DeleteTopic(topic))
	must(json.NewEncoder(os.Stdout).Encode(map[string]any{"received": count(), "listed": listed}))
}

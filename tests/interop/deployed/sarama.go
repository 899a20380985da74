// The Sarama driver. clients.py replaces the import path for versions before 1.40.
package main

import (
	"context"
	"time"

	"github.com/IBM/sarama"
)

func configuration() *sarama.Config {
	config := sarama.NewConfig()
	if !config.Version.IsAtLeast(sarama.V1_0_0_0) {
		config.Version = sarama.V1_0_0_0 // the default of 2019 has no groups
	}
	if !config.Version.IsAtLeast(sarama.V2_1_0_0) {
		config.Consumer.Offsets.Retention = 24 * time.Hour // selects OffsetCommit v2; Kafka 4.0 removed v1
	}
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	return config
}

func produce(brokers []string, topic, codec string, records []record) {
	config := configuration()
	config.Producer.Compression = map[string]sarama.CompressionCodec{
		"gzip": sarama.CompressionGZIP, "snappy": sarama.CompressionSnappy,
		"lz4": sarama.CompressionLZ4, "zstd": sarama.CompressionZSTD,
	}[codec]
	if codec == "zstd" && !config.Version.IsAtLeast(sarama.V2_1_0_0) {
		config.Version = sarama.V2_1_0_0
	}
	producer, err := sarama.NewSyncProducer(brokers, config)
	check(err)
	var messages []*sarama.ProducerMessage
	for _, each := range records {
		key, value := sarama.StringEncoder(each.key), sarama.StringEncoder(each.value)
		messages = append(messages, &sarama.ProducerMessage{Topic: topic, Key: key, Value: value, Timestamp: each.time})
	}
	check(producer.SendMessages(messages))
	check(producer.Close())
}

type handler struct{}

func (handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		session.MarkMessage(message, "")
		show(int(message.Partition), message.Offset, message.Timestamp, message.Key, message.Value)
	}
	return nil
}

func consume(ctx context.Context, brokers []string, topic, groupID string) {
	group, err := sarama.NewConsumerGroup(brokers, groupID, configuration())
	check(err)
	for ctx.Err() == nil {
		check(group.Consume(ctx, []string{topic}, handler{}))
	}
	check(group.Close())
}

func seek(brokers []string, topic string, partition int, at time.Time) {
	client, err := sarama.NewClient(brokers, configuration())
	check(err)
	offset, err := client.GetOffset(topic, int32(partition), at.UnixMilli())
	check(err)
	consumer, err := sarama.NewConsumerFromClient(client)
	check(err)
	claim, err := consumer.ConsumePartition(topic, int32(partition), offset)
	check(err)
	for message := range claim.Messages() {
		show(partition, message.Offset, message.Timestamp, message.Key, message.Value)
	}
}

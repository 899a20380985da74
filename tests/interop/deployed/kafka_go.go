// The kafka-go driver, limited to the API that version 0.3 has too.
package main

import (
	"context"
	"log"
	"time"

	kafka "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/gzip"
	"github.com/segmentio/kafka-go/lz4"
	"github.com/segmentio/kafka-go/snappy"
)

func produce(brokers []string, topic, codec string, records []record) {
	writer := kafka.NewWriter(kafka.WriterConfig{
		Brokers: brokers, Topic: topic, Balancer: &kafka.Hash{}, BatchTimeout: 50 * time.Millisecond,
		CompressionCodec: map[string]kafka.CompressionCodec{
			"gzip": gzip.NewCompressionCodec(), "snappy": snappy.NewCompressionCodec(), "lz4": lz4.NewCompressionCodec(),
		}[codec],
	})
	var messages []kafka.Message
	for _, each := range records {
		messages = append(messages, kafka.Message{Key: []byte(each.key), Value: []byte(each.value), Time: each.time})
	}
	check(writer.WriteMessages(context.Background(), messages...))
	check(writer.Close())
}

func read(ctx context.Context, reader *kafka.Reader) {
	for {
		message, err := reader.ReadMessage(ctx) // also commits, in a group
		if ctx.Err() != nil {
			check(reader.Close())
			return
		}
		check(err)
		show(message.Partition, message.Offset, message.Time, message.Key, message.Value)
	}
}

func configuration(brokers []string, topic string) kafka.ReaderConfig {
	return kafka.ReaderConfig{
		Brokers: brokers, Topic: topic, MinBytes: 1, MaxBytes: 1 << 20, MaxWait: 2 * time.Second,
		IsolationLevel: kafka.ReadCommitted, ErrorLogger: log.Default(),
	}
}

func consume(ctx context.Context, brokers []string, topic, groupID string) {
	config := configuration(brokers, topic)
	config.GroupID = groupID
	read(ctx, kafka.NewReader(config))
}

func seek(brokers []string, topic string, partition int, at time.Time) {
	config := configuration(brokers, topic)
	config.Partition = partition
	reader := kafka.NewReader(config)
	check(reader.SetOffsetAt(context.Background(), at))
	read(context.Background(), reader)
}

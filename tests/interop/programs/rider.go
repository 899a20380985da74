// franz-go as a pair of processes, as rider.py: argv = produce|consume, bootstrap, topic. All settings are its own.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"
)

func produce(bootstrap []string, topic string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap...), kgo.DefaultProduceTopic(topic))
	must(err)
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		client.Produce(context.Background(), kgo.StringRecord(lines.Text()), func(_ *kgo.Record, err error) { must(err) })
	}
	must(client.Flush(context.Background()))
}

func consume(bootstrap []string, topic string) {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(bootstrap...), kgo.ConsumerGroup("group-"+topic), kgo.ConsumeTopics(topic))
	must(err)
	asked, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	for asked.Err() == nil {
		client.PollFetches(asked).EachRecord(func(record *kgo.Record) {
			fmt.Printf("%d %d %s\n", record.Partition, record.Offset, record.Value)
		})
	}
	must(client.CommitUncommittedOffsets(context.Background())) // it takes what was polled last for unfinished
	client.Close()
}

func main() {
	bootstrap, topic := strings.Split(os.Args[2], ","), os.Args[3]
	if os.Args[1] == "produce" {
		produce(bootstrap, topic)
	} else {
		consume(bootstrap, topic)
	}
}

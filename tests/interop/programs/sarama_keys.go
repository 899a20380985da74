// Produces one record for each key with sarama's default partitioner: argv = bootstrap, topic, keys.
package main

import (
	"os"

	"github.com/IBM/sarama"
)

func main() {
	producer, err := sarama.NewSyncProducer([]string{os.Args[1]}, nil)
	must(err)
	for _, key := range os.Args[3:] {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: os.Args[2], Key: sarama.StringEncoder(key)})
		must(err)
	}
	must(producer.Close())
}

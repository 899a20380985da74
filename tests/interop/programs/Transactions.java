// Transactions of the Java client, with its own defaults: argv = bootstrap, topic (3 partitions). Prints what readers of committed records see.

import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.serialization.*;

public class Transactions {
    static String bootstrap;
    static String topic;

    static KafkaProducer<String, String> producer() {
        var producer = new KafkaProducer<String, String>(
                Map.of("bootstrap.servers", bootstrap, "transactional.id", topic),
                new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        return producer;
    }

    static KafkaConsumer<String, String> consumer(String group) {
        return new KafkaConsumer<>(
                Map.of("bootstrap.servers", bootstrap, "group.id", group, "isolation.level", "read_committed",
                        "auto.offset.reset", "earliest", "enable.auto.commit", false),
                new StringDeserializer(), new StringDeserializer());
    }

    static void write(KafkaProducer<String, String> producer, String... values) {
        for (int at = 0; at < values.length; at++)
            producer.send(new ProducerRecord<>(topic, at % 3, null, values[at]));
    }

    static List<String> read(int count) {
        var found = new ArrayList<String>();
        long end = System.currentTimeMillis() + 60_000;
        try (var consumer = consumer("readers-" + topic)) {
            var partitions = List.of(new TopicPartition(topic, 0), new TopicPartition(topic, 1), new TopicPartition(topic, 2));
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            while (found.size() < count && System.currentTimeMillis() < end)
                for (var record : consumer.poll(Duration.ofMillis(200))) found.add(record.value());
            for (var record : consumer.poll(Duration.ofMillis(500))) found.add(record.value());
        }
        Collections.sort(found);
        return found;
    }

    public static void main(String[] arguments) {
        bootstrap = arguments[0];
        topic = arguments[1];
        var first = producer();
        first.beginTransaction();
        write(first, "a1", "a2", "a3");
        first.commitTransaction();
        first.beginTransaction();
        write(first, "dropped", "dropped");
        first.flush();
        first.abortTransaction();
        first.beginTransaction();
        write(first, "fenced");
        first.flush();

        var second = producer();
        String fenced = "no";
        try {
            first.commitTransaction();
        } catch (ProducerFencedException expected) {
            fenced = "yes";
        }
        // What the group has read and what is written for it, in one transaction.
        try (var consumer = consumer("workers-" + topic)) {
            consumer.subscribe(List.of(topic));
            var batch = new ArrayList<ConsumerRecord<String, String>>();
            while (batch.size() < 3) consumer.poll(Duration.ofMillis(200)).forEach(batch::add);
            second.beginTransaction();
            write(second, "b1", "b2");
            var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
            for (var record : batch)
                offsets.put(new TopicPartition(topic, record.partition()), new OffsetAndMetadata(record.offset() + 1));
            second.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
            second.commitTransaction();
            var committed = consumer.committed(offsets.keySet());
            System.out.println("offsets " + committed.values().stream().mapToLong(OffsetAndMetadata::offset).sum());
        }
        second.close();
        System.out.println("fenced " + fenced);
        System.out.println("read " + String.join(",", read(5)));
        System.exit(0);
    }
}

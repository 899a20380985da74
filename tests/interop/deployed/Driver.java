// The Java driver; clients.py describes its command line.
import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

public class Driver {
    static final BufferedReader INPUT = new BufferedReader(new InputStreamReader(System.in));

    public static void main(String[] arguments) throws Exception {
        String command = arguments[0], topic = arguments[2], argument = arguments[3];
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", arguments[1]));
        if (command.equals("produce")) {
            config.putAll(Map.of("acks", "all", "compression.type", argument));
            produce(config, topic);
            return;
        }
        config.putAll(Map.of("auto.offset.reset", "earliest", "isolation.level", "read_committed"));
        if (command.equals("consume")) config.put("group.id", argument);
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            if (command.equals("consume")) {
                consumer.subscribe(List.of(topic));
            } else {
                Map<TopicPartition, Long> times = new HashMap<>();
                for (var each : consumer.partitionsFor(topic)) times.put(new TopicPartition(topic, each.partition()), Long.valueOf(argument));
                consumer.assign(times.keySet());
                consumer.offsetsForTimes(times).forEach((partition, found) -> consumer.seek(partition, found.offset()));
            }
            var inputEnded = CompletableFuture.runAsync(() -> INPUT.lines().count());
            var hex = HexFormat.of();
            while (!inputEnded.isDone()) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    System.out.printf("%d,%d,%d,%s,%s%n", record.partition(), record.offset(), record.timestamp(),
                        hex.formatHex(record.key()), hex.formatHex(record.value()));
                }
            }
        }
    }

    static void produce(Map<String, Object> config, String topic) throws Exception {
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            List<Future<RecordMetadata>> results = new ArrayList<>();
            for (String line; (line = INPUT.readLine()) != null; ) {
                String[] fields = line.split(" ");
                results.add(producer.send(new ProducerRecord<>(topic, null, Long.valueOf(fields[0]), fields[1], fields[2])));
            }
            for (var result : results) result.get();
        }
    }
}

// The Java client as a pair of processes, as rider.py: argv = produce|consume, bootstrap, topic. All settings are its own.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Rider {
    static volatile boolean stopping;

    static void produce(String bootstrap, String topic) throws Exception {
        List<Future<RecordMetadata>> acks = new ArrayList<>();
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
                var lines = new BufferedReader(new InputStreamReader(System.in))) {
            for (String value = lines.readLine(); value != null; value = lines.readLine())
                acks.add(producer.send(new ProducerRecord<>(topic, value)));
        }
        for (var ack : acks) ack.get();
    }

    static void consume(String bootstrap, String topic) throws Exception {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", bootstrap, "group.id", "group-" + topic, "auto.offset.reset", "earliest",
            "group.protocol", System.getenv("GROUP_PROTOCOL"));
        var left = new CompletableFuture<Void>();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {  // SIGTERM
            stopping = true;
            left.join();
            Runtime.getRuntime().halt(0);  // or the status would be the signal's
        }));
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (!stopping)
                for (var record : consumer.poll(Duration.ofMillis(200)))
                    System.out.printf("%d %d %s%n", record.partition(), record.offset(), record.value());
        } catch (Throwable error) {
            left.completeExceptionally(error);
            throw error;
        }
        left.complete(null);
    }

    public static void main(String[] arguments) throws Exception {
        if (arguments[0].equals("produce")) produce(arguments[1], arguments[2]);
        else consume(arguments[1], arguments[2]);
    }
}

// The Java client, with its own defaults: argv = bootstrap, topic. Prints one JSON line with what it received.
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class JavaClient {
    static final int PARTITIONS = 4;
    static final int RECORDS = 400;
    static final long DEADLINE_MS = 60_000;

    /** A member of the group on a thread of its own, until `leave`. */
    static class Member extends Thread {
        final KafkaConsumer<String, String> consumer;
        final Set<String> received;
        volatile int partitions;
        volatile boolean leaving;

        Member(String bootstrap, String topic, Set<String> received) {
            this.received = received;
            Map<String, Object> settings = Map.of(
                "bootstrap.servers", bootstrap, "group.id", "group-" + topic, "auto.offset.reset", "earliest",
                "heartbeat.interval.ms", 500);
            consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(List.of(topic));
            setDaemon(true);
            start();
        }

        @Override
        public void run() {
            while (!leaving) {
                consumer.poll(Duration.ofMillis(100)).forEach(record -> received.add(record.value()));
                partitions = consumer.assignment().size();
            }
            consumer.close();
        }

        void leave() throws InterruptedException {
            leaving = true;
            join();
        }
    }

    static void until(BooleanSupplier condition, String what) throws InterruptedException {
        long deadline = System.currentTimeMillis() + DEADLINE_MS;
        while (!condition.getAsBoolean()) {
            if (System.currentTimeMillis() > deadline) throw new IllegalStateException(what + " did not happen in time");
            Thread.sleep(50);
        }
    }

    static void produce(String bootstrap, String topic) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
        Set<Future<RecordMetadata>> acks = new HashSet<>();
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int n = 0; n < RECORDS; n++) acks.add(producer.send(new ProducerRecord<>(topic, "key-" + n, "value-" + n)));
        }
        for (var ack : acks) ack.get();
    }

    public static void main(String[] arguments) throws Exception {
        String bootstrap = arguments[0], topic = arguments[1];
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
            admin.createTopics(List.of(new NewTopic(topic, PARTITIONS, (short) 1))).all().get();
            produce(bootstrap, topic);

            Set<String> received = ConcurrentHashMap.newKeySet();
            Member first = new Member(bootstrap, topic, received);
            until(() -> first.partitions == PARTITIONS, "the first assignment");
            Member second = new Member(bootstrap, topic, received);
            until(() -> first.partitions == 2 && second.partitions == 2, "the rebalance");
            until(() -> received.size() == RECORDS, "the delivery of every record");
            first.leave();
            second.leave();

            boolean listed = admin.listGroups().all().get().stream().anyMatch(group -> group.groupId().equals("group-" + topic));
            admin.deleteTopics(List.of(topic)).all().get();
            until(() -> {
                try {
                    return !admin.listTopics().names().get().contains(topic);
                } catch (Exception error) {
                    throw new IllegalStateException(error);
                }
            }, "the deletion");
            System.out.printf("{\"received\": %d, \"listed\": %b}%n", received.size(), listed);
        }
    }
}

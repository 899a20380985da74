// The Java client in a share group: argv = bootstrap, topic. Prints one JSON line with what became of the records.
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class ShareGroups {
    /** One, which all members read: this client forgets what it was told of a partition that is taken from it meanwhile. */
    static final int PARTITIONS = 1;
    static final int RECORDS = 2_000;
    static final long DEADLINE_MS = 60_000;
    static final AtomicInteger accepted = new AtomicInteger();
    static final AtomicInteger failed = new AtomicInteger();
    static final Map<String, Integer> deliveries = new ConcurrentHashMap<>();
    static final Set<String> twice = ConcurrentHashMap.newKeySet();
    static final Set<String> done = ConcurrentHashMap.newKeySet();

    /** A member of the group on a thread of its own, until `leave`. It releases each tenth record the first time. */
    static class Member extends Thread {
        final KafkaShareConsumer<String, String> consumer;
        volatile boolean leaving;

        Member(String bootstrap, String topic) {
            Map<String, Object> settings = Map.of(
                "bootstrap.servers", bootstrap, "group.id", "group-" + topic, "share.acknowledgement.mode", "explicit");
            consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(List.of(topic));
            setDaemon(true);
            start();
        }

        @Override
        public void run() {
            while (!leaving) {
                consumer.poll(Duration.ofMillis(200)).forEach(record -> {
                    int count = record.deliveryCount().get();
                    deliveries.merge(record.value(), count, Math::max);
                    if (count == 1 && Integer.parseInt(record.value()) % 10 == 0) {
                        consumer.acknowledge(record, AcknowledgeType.RELEASE);
                    } else {
                        consumer.acknowledge(record, AcknowledgeType.ACCEPT);
                        if (!done.add(record.value())) twice.add(record.value());
                        accepted.incrementAndGet();
                    }
                });
                consumer.commitSync().values().forEach(error -> error.ifPresent(thrown -> failed.incrementAndGet()));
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
            Thread.sleep(20);
        }
    }

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, thrown) -> {
            thrown.printStackTrace();
            System.exit(1);
        });
        String bootstrap = arguments[0], topic = arguments[1], group = "group-" + topic;
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
            admin.createTopics(List.of(new NewTopic(topic, PARTITIONS, (short) 1))).all().get();
            ConfigResource resource = new ConfigResource(ConfigResource.Type.GROUP, group);
            AlterConfigOp earliest = new AlterConfigOp(
                new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(resource, List.of(earliest))).all().get();
            try (KafkaProducer<String, String> producer = new KafkaProducer<>(
                    Map.of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer())) {
                for (int at = 0; at < RECORDS; at++)
                    producer.send(new ProducerRecord<>(topic, at % PARTITIONS, null, String.valueOf(at)));
            }
            List<Member> members = List.of(
                new Member(bootstrap, topic), new Member(bootstrap, topic), new Member(bootstrap, topic));
            until(() -> done.size() == RECORDS, "receiving everything");
            int described = admin.describeShareGroups(List.of(group)).all().get().get(group).members().size();
            for (Member member : members) member.leave();
            long again = deliveries.values().stream().filter(count -> count == 2).count();
            System.out.println("{\"accepted\": " + accepted + ", \"twice\": " + twice.size() + ", \"failed\": " + failed
                + ", \"delivered_again\": " + again + ", \"members\": " + described + "}");
        }
    }
}

// A member of a group: argv = bootstrap, topic, group, then settings as key=value. Says what it is given, what it gives back and what it
// reads, a line each, and leaves at SIGTERM.

import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.StringDeserializer;

public class GroupMember {
    static synchronized void say(String what, Collection<TopicPartition> partitions) {
        for (var partition : partitions) System.out.println(what + " " + partition.partition());
    }

    public static void main(String[] arguments) throws Exception {
        var settings = new Properties();
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("group.id", arguments[2]);
        settings.put("auto.offset.reset", "earliest");
        settings.put("auto.commit.interval.ms", "500");
        for (int at = 3; at < arguments.length; at++) {
            var setting = arguments[at].split("=", 2);
            settings.put(setting[0], setting[1]);
        }
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        var main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            consumer.wakeup();
            try {
                main.join();
            } catch (InterruptedException ended) {
            }
        }));
        try {
            consumer.subscribe(List.of(arguments[1]), new ConsumerRebalanceListener() {
                public void onPartitionsAssigned(Collection<TopicPartition> partitions) { say("given", partitions); }
                public void onPartitionsRevoked(Collection<TopicPartition> partitions) { say("back", partitions); }
                public void onPartitionsLost(Collection<TopicPartition> partitions) { say("lost", partitions); }
            });
            while (true)
                for (var record : consumer.poll(Duration.ofMillis(100))) System.out.println("read " + record.value());
        } catch (WakeupException ended) {
        } finally {
            consumer.close();
        }
    }
}

import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A producer, transactions, a group and short jobs with default settings. Arguments: a properties file and a topic. */
public class Applications {
    static KafkaProducer<String, String> producer(Properties settings) {
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    public static void main(String[] arguments) throws Exception {
        String topic = arguments[1];
        Properties settings = new Properties();
        settings.load(new FileReader(arguments[0]));
        Properties named = (Properties) settings.clone();
        named.put("group.id", topic);
        named.put("transactional.id", topic);
        var plain = producer(settings);
        var transactional = producer(named);
        var consumer = new KafkaConsumer<>(named, new StringDeserializer(), new StringDeserializer());
        transactional.initTransactions();
        consumer.subscribe(List.of(topic));
        for (int round = 0; ; round++) {
            for (int index = 0; index < 50; index++) {
                plain.send(new ProducerRecord<>(topic, round + "-" + index % 10, "plain"));
            }
            if (round % 10 == 0) {
                transactional.beginTransaction();
                transactional.send(new ProducerRecord<>(topic, "transactional"));
                transactional.commitTransaction();
                try (var job = producer(settings)) {
                    job.send(new ProducerRecord<>(topic, "job")).get();
                }
            }
            Thread.sleep(300);
            if (!consumer.poll(Duration.ofMillis(100)).isEmpty()) {
                consumer.commitSync();  // commits every assigned partition
                System.out.println("committed");
            }
        }
    }
}

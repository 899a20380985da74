// A transactional producer of the Java client, step by step: argv = bootstrap, topic, group. A line says what to do next, the answer is "done".

import java.io.*;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringSerializer;

public class Steps {
    public static void main(String[] arguments) throws Exception {
        String bootstrap = arguments[0], topic = arguments[1], group = arguments[2];
        var producer = new KafkaProducer<String, String>(
                Map.of("bootstrap.servers", bootstrap, "transactional.id", topic),
                new StringSerializer(), new StringSerializer());
        var lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String[] words = line.split(" ");
            switch (words[0]) {
                case "init" -> producer.initTransactions();
                case "begin" -> producer.beginTransaction();
                case "send" -> {
                    for (int at = 1; at < words.length; at++)
                        producer.send(new ProducerRecord<>(topic, at % 3, null, words[at]));
                    producer.flush();
                }
                case "offset" -> producer.sendOffsetsToTransaction(
                        Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(Long.parseLong(words[1]))),
                        new ConsumerGroupMetadata(group));
                case "commit" -> producer.commitTransaction();
                case "abort" -> producer.abortTransaction();
                default -> throw new IllegalArgumentException(line);
            }
            System.out.println("done");
        }
        System.exit(0);
    }
}

import java.util.HexFormat;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Produces one record for each key with the default partitioner: argv = bootstrap, topic, keys in hex. */
public class Keys {
  public static void main(String[] args) throws Exception {
    Map<String, Object> settings = Map.of("bootstrap.servers", args[0]);
    try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
      for (int at = 2; at < args.length; at++) {
        producer.send(new ProducerRecord<>(args[1], HexFormat.of().parseHex(args[at]), new byte[0])).get();
      }
    }
  }
}

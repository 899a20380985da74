// The Java client over TLS with every mechanism: argv = bootstrap, CA file, password, token, address of tokens.
// Prints one JSON line: mechanism → records received.
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class SecureClient {
    static final Map<String, String> USERS =
        Map.of("SCRAM-SHA-256", "admin", "SCRAM-SHA-512", "other", "PLAIN", "admin", "OAUTHBEARER", "admin");
    static final String MODULES = "org.apache.kafka.common.security.";

    static Map<String, Object> settings(String mechanism, String[] arguments) {
        Map<String, Object> settings = new HashMap<>(Map.of(
            "bootstrap.servers", arguments[0], "security.protocol", "SASL_SSL", "ssl.truststore.type", "PEM",
            "ssl.truststore.location", arguments[1], "sasl.mechanism", mechanism));
        String module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
        String login = "username=\"%s\" password=\"%s\"".formatted(USERS.get(mechanism), arguments[2]);
        if (mechanism.equals("OAUTHBEARER")) {
            module = "oauthbearer.OAuthBearerLoginModule";
            login = "clientId=\"%s\" clientSecret=\"any\"".formatted(USERS.get(mechanism));
            settings.put("sasl.oauthbearer.token.endpoint.url", arguments[4]);
            settings.put("sasl.login.callback.handler.class", MODULES + "oauthbearer.OAuthBearerLoginCallbackHandler");
        }
        settings.put("sasl.jaas.config", MODULES + module + " required " + login + ";");
        return settings;
    }

    static List<String> visit(String mechanism, String[] arguments) throws Exception {
        String topic = "java-" + mechanism;
        Map<String, Object> settings = settings(mechanism, arguments);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>(topic, "one")).get();
            Thread.sleep(2500); // longer than a session
            producer.send(new ProducerRecord<>(topic, "two")).get();
        }
        settings.putAll(Map.of("group.id", topic, "auto.offset.reset", "earliest"));
        List<String> found = new ArrayList<>();
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            for (int polls = 0; found.size() < 2 && polls < 60; polls++)
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> found.add("\"" + record.value() + "\""));
        }
        return found;
    }

    public static void main(String[] arguments) throws Exception {
        var pool = Executors.newFixedThreadPool(USERS.size());
        Map<String, Future<List<String>>> visits = new HashMap<>();
        for (String mechanism : USERS.keySet()) visits.put(mechanism, pool.submit(() -> visit(mechanism, arguments)));
        List<String> fields = new ArrayList<>();
        for (var visit : visits.entrySet()) fields.add("\"%s\": %s".formatted(visit.getKey(), visit.getValue().get()));
        System.out.println(fields.stream().collect(Collectors.joining(", ", "{", "}")));
        System.exit(0);
    }
}

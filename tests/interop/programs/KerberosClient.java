// The Java client with a Kerberos ticket: argv = bootstrap, JAAS configuration. Prints the cluster's id.
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;

public class KerberosClient {
    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", arguments[0], "security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "GSSAPI",
            "sasl.kerberos.service.name", "redpanda", "sasl.jaas.config", arguments[1]);
        try (Admin admin = Admin.create(settings)) {
            System.out.println(admin.describeCluster().clusterId().get());
        }
    }
}

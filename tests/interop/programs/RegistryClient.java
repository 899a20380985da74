import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.ParsedSchema;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchema;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.entities.Metadata;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.entities.SchemaReference;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.exceptions.RestClientException;

/** Calls the registry at the given URL with Confluent's Java client, and prints "step: result" for each call. */
public class RegistryClient {
    static final String ORDERS = "orders-value";
    static String url;

    /** A new client for each call, so that no result comes from its cache. */
    static CachedSchemaRegistryClient client() {
        return new CachedSchemaRegistryClient(url, 10);
    }

    static void step(String name, Callable<Object> call) throws Exception {
        try {
            System.out.println(name + ": " + call.call());
        } catch (RestClientException error) {
            System.out.println(name + ": HTTP " + error.getStatus() + ", error " + error.getErrorCode());
            System.err.println(name + ": " + error.getMessage());
        }
    }

    static String record(String name, String fields) {
        return ("{'type':'record','name':'" + name + "','fields':[" + fields + "]}").replace('\'', '"');
    }

    /** Registers the schema, then checks what serializers rely on: its id finds it, and it finds its id. */
    static boolean roundTrip(String subject, ParsedSchema schema) throws Exception {
        int id = client().register(subject, schema);
        return client().getSchemaById(id).canonicalString().equals(schema.canonicalString())
                && client().getId(subject, schema) == id;
    }

    public static void main(String[] arguments) throws Exception {
        url = arguments[0];
        var item = "{'name':'item','type':'string'}";
        var first = new AvroSchema(record("Order", item));
        var second = new AvroSchema(record("Order", item + ",{'name':'count','type':'int','default':1}"));
        var breaking = new AvroSchema(record("Order", item + ",{'name':'price','type':'long'}"));

        step("register", () -> client().register(ORDERS, first));
        step("register again", () -> client().register(ORDERS, first));
        step("register normalized", () -> client().register(ORDERS, first, true));
        step("register elsewhere", () -> client().register("a b/c-value", first));
        step("subjects of id", () -> client().getAllSubjectsById(1).size());
        step("compatible", () -> client().testCompatibility(ORDERS, second));
        step("incompatible", () -> client().testCompatibility(ORDERS, breaking));
        step("has reasons", () -> !client().testCompatibilityVerbose(ORDERS, breaking).isEmpty());
        step("register incompatible", () -> client().register(ORDERS, breaking));
        step("register second", () -> client().registerWithResponse(ORDERS, second, false).getId());
        step("by id", () -> client().getSchemaBySubjectAndId(ORDERS, 2).equals(second));
        step("version", () -> client().getVersion(ORDERS, second));
        step("latest", () -> client().getLatestSchemaMetadata(ORDERS).getVersion());
        step("versions", () -> client().getAllVersions(ORDERS));
        step("versions of id", () -> client().getAllVersionsById(2).iterator().next().getVersion());
        step("by prefix", () -> new TreeSet<>(client().getAllSubjectsByPrefix("ord")));
        step("latest schemas", () -> client().getSchemas("ord", false, true).equals(List.of(second)));
        step("unknown id", () -> client().getSchemaById(999));
        step("unknown subject", () -> client().getLatestSchemaMetadata("missing"));
        step("unknown version", () -> client().getSchemaMetadata(ORDERS, 9));
        step("unknown schema", () -> client().getId(ORDERS, breaking));

        step("global level", () -> client().getCompatibility(null));
        step("set level", () -> client().updateCompatibility(ORDERS, "NONE"));
        step("level", () -> client().getCompatibility(ORDERS));
        step("deleted level", () -> {
            client().deleteCompatibility(ORDERS);
            return client().getCompatibility(ORDERS);
        });

        var address = record("Address", item);
        client().register("address", new AvroSchema(address));
        var customer = new AvroSchema(
                record("Customer", "{'name':'address','type':'Address'}"),
                List.of(new SchemaReference("Address", "address", 1)),
                Map.of("Address", address),
                null);
        step("reference", () -> roundTrip("customers-value", customer));
        step("delete referenced", () -> client().deleteSubject("address"));

        var owner = Map.of("owner", "shop");
        client().register("owned", first.copy(new Metadata(null, owner, null), null));
        step("metadata", () -> client().getLatestSchemaMetadata("owned").getMetadata().getProperties());
        step("by metadata", () -> client().getLatestWithMetadata("owned", owner, false).getVersion());
        step("context", () -> client().register(":.staging:orders-value", breaking));
        step("by id in context", () -> client().getSchemaBySubjectAndId(":.staging:orders-value", 1).equals(breaking));

        step("hyphenated namespace", () -> roundTrip("hyphen", new AvroSchema(record("my-shop.public.Value", item))));
        step("non-ASCII name", () -> roundTrip("names", new AvroSchema(record("Gr\u00f6\u00dfe", "{'name':'h\u00f6he','type':'int'}"))));
        var odd = "{'name':'note','type':'string','default':null}";
        step("default of another type", () -> roundTrip("defaults", new AvroSchema(record("Note", odd))));
        var javaString = "{'name':'text','type':{'type':'string','avro.java.string':'String'}}";
        step("Java string", () -> roundTrip("strings", new AvroSchema(record("Text", javaString))));

        step("import mode", () -> client().setMode("IMPORT", "imported"));
        step("import", () -> client().register("imported", new AvroSchema(record("Old", item)), 7, 500));
        step("imported version", () -> client().getAllVersions("imported"));
        step("read-only mode", () -> client().setMode("READONLY", "imported"));
        step("register read-only", () -> client().register("imported", first));

        step("delete version", () -> client().deleteSchemaVersion(ORDERS, "2"));
        step("with deleted", () -> client().getAllVersions(ORDERS, true));
        step("purge before delete", () -> client().deleteSubject(ORDERS, true));
        step("delete subject", () -> client().deleteSubject(ORDERS));
        step("purge subject", () -> client().deleteSubject(ORDERS, true));
    }
}

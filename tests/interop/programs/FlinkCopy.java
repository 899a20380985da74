import java.time.Duration;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** A Flink job that copies topic "in" to topic "out" exactly once. Arguments: brokers, transaction naming strategy. */
public class FlinkCopy {
    /** Fails the first checkpoint after the record "fail". The sink has flushed by then, so its transaction has records. */
    static class FailOnce implements MapFunction<String, String>, CheckpointedFunction {
        private static volatile boolean failed;
        private boolean seen;

        public String map(String value) {
            seen |= value.equals("fail");
            return value;
        }

        public void snapshotState(FunctionSnapshotContext context) {
            if (seen && !failed) {
                failed = true;
                throw new IllegalStateException("injected failure");
            }
        }

        public void initializeState(FunctionInitializationContext context) {}
    }

    public static void main(String[] arguments) throws Exception {
        var configuration = new Configuration();
        configuration.setString("rest.bind-address", "127.0.0.1");
        configuration.setString("io.tmp.dirs", System.getProperty("user.dir"));
        configuration.setString("execution.checkpointing.interval", "2s");
        var environment = StreamExecutionEnvironment.createLocalEnvironment(2, configuration);
        var source = KafkaSource.<String>builder()
                .setBootstrapServers(arguments[0])
                .setTopics("in")
                .setGroupId("flink")
                .setValueOnlyDeserializer(new SimpleStringSchema())
                .build();
        var sink = KafkaSink.<String>builder()
                .setBootstrapServers(arguments[0])
                .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                        .setTopic("out")
                        .setValueSerializationSchema(new SimpleStringSchema())
                        .build())
                .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
                .setTransactionalIdPrefix("flink")
                .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(arguments[1]))
                // Flink's default of one hour exceeds the brokers' default limit, as it does Apache Kafka's.
                .setProperty("transaction.timeout.ms", String.valueOf(Duration.ofMinutes(15).toMillis()))
                .build();
        environment.fromSource(source, WatermarkStrategy.noWatermarks(), "in").map(new FailOnce()).sinkTo(sink);
        environment.execute();
    }
}

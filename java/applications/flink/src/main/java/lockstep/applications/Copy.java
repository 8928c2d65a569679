package lockstep.applications;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.Optional;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.CheckpointingOptions;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.CoreOptions;
import org.apache.flink.configuration.ExternalizedCheckpointRetention;
import org.apache.flink.configuration.RestartStrategyOptions;
import org.apache.flink.configuration.StateRecoveryOptions;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.core.execution.RecoveryClaimMode;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.ParameterTool;

/**
 * Copies the values of a topic to another one until it is killed.
 *
 * <p>Started again with the same {@code --state}, it goes on from the newest checkpoint there, as an
 * operator would have it after a crash.
 */
public final class Copy {
    private Copy() {}

    public static void main(String[] args) throws Exception {
        ParameterTool options = ParameterTool.fromArgs(args);
        Path state = Path.of(options.getRequired("state")).toAbsolutePath();
        StreamExecutionEnvironment flink =
                StreamExecutionEnvironment.getExecutionEnvironment(configuration(state));
        flink.fromSource(source(options), WatermarkStrategy.noWatermarks(), "numbers")
                .map(new FailOnce(state.resolve("failed").toString()))
                .sinkTo(sink(options));
        flink.execute("copy");
    }

    private static Configuration configuration(Path state) throws IOException {
        Path checkpoints = Files.createDirectories(state.resolve("checkpoints"));
        Configuration c = new Configuration();
        c.set(CoreOptions.DEFAULT_PARALLELISM, 2);
        c.set(CheckpointingOptions.CHECKPOINTING_INTERVAL, Duration.ofSeconds(1));
        c.set(CheckpointingOptions.CHECKPOINTS_DIRECTORY, checkpoints.toUri().toString());
        c.set(
                CheckpointingOptions.EXTERNALIZED_CHECKPOINT_RETENTION,
                ExternalizedCheckpointRetention.RETAIN_ON_CANCELLATION);
        c.set(RestartStrategyOptions.RESTART_STRATEGY, "fixed-delay");
        c.set(RestartStrategyOptions.RESTART_STRATEGY_FIXED_DELAY_ATTEMPTS, 20);
        c.set(RestartStrategyOptions.RESTART_STRATEGY_FIXED_DELAY_DELAY, Duration.ofSeconds(1));
        newest(checkpoints)
                .ifPresent(
                        path -> {
                            System.out.println("going on from " + path);
                            c.set(StateRecoveryOptions.SAVEPOINT_PATH, path.toUri().toString());
                            c.set(StateRecoveryOptions.RESTORE_MODE, RecoveryClaimMode.CLAIM);
                        });
        return c;
    }

    /** Returns the complete checkpoint with the highest number. Flink goes on counting after a restart. */
    private static Optional<Path> newest(Path checkpoints) throws IOException {
        try (var files = Files.find(checkpoints, 3, (path, about) -> path.endsWith("_metadata"))) {
            return files.map(Path::getParent)
                    .max(Comparator.comparingLong(p -> Long.parseLong(p.getFileName().toString().substring(4))));
        }
    }

    /** Reads from the replica in {@code --rack}. */
    private static KafkaSource<String> source(ParameterTool options) {
        String rack = options.get("rack", "");
        return KafkaSource.<String>builder()
                .setBootstrapServers(options.getRequired("bootstrap"))
                .setTopics(options.getRequired("in"))
                .setGroupId("flink-copy")
                .setRackIdSupplier(() -> rack)
                .setStartingOffsets(OffsetsInitializer.earliest())
                .setValueOnlyDeserializer(new SimpleStringSchema())
                .build();
    }

    private static KafkaSink<String> sink(ParameterTool options) {
        String topic = options.getRequired("out");
        return KafkaSink.<String>builder()
                .setBootstrapServers(options.getRequired("bootstrap"))
                .setDeliveryGuarantee(DeliveryGuarantee.valueOf(options.get("guarantee", "EXACTLY_ONCE")))
                .setTransactionalIdPrefix(topic)
                .setTransactionNamingStrategy(
                        TransactionNamingStrategy.valueOf(options.get("naming", "INCREMENTING")))
                .setRecordSerializer(
                        KafkaRecordSerializationSchema.builder()
                                .setTopic(topic)
                                .setValueSerializationSchema(new SimpleStringSchema())
                                .build())
                .build();
    }
}

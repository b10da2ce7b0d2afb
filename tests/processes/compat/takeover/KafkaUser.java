// A user of Kafka: `KafkaUser.java BROKER`. Produces numbers all the time. For each line of standard input, creates a
// topic with this name, writes to it, and prints the name. At the end, checks that a consumer gets each number once.

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.LongSerializer;

public final class KafkaUser {
    private static final String NUMBERS = "numbers";

    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        AtomicBoolean stopping = new AtomicBoolean();
        try (var admin = Admin.create(settings);
                var producer = new KafkaProducer<>(settings, new LongSerializer(), new LongSerializer());
                var consumer = new KafkaConsumer<>(settings, new LongDeserializer(), new LongDeserializer())) {
            admin.createTopics(List.of(new NewTopic(NUMBERS, 1, (short) 1))).all().get();
            CompletableFuture<Long> produced = CompletableFuture.supplyAsync(() -> produce(producer, stopping));
            var input = new BufferedReader(new InputStreamReader(System.in));
            for (String topic = input.readLine(); topic != null; topic = input.readLine()) {
                admin.createTopics(List.of(new NewTopic(topic, 3, (short) 1))).all().get();
                producer.send(new ProducerRecord<>(topic, 1L)).get();
                System.out.println(topic);
            }
            stopping.set(true);
            long count = produced.get();
            List<TopicPartition> partitions = List.of(new TopicPartition(NUMBERS, 0));
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            for (long next = 0; next < count; ) {
                var records = consumer.poll(Duration.ofSeconds(30));
                if (records.isEmpty()) {
                    throw new AssertionError("number " + next + " is missing");
                }
                for (var record : records) {
                    if (record.value() != next++) {
                        throw new AssertionError("number " + record.value() + " is out of order");
                    }
                }
            }
        }
    }

    /** Returns the count of the numbers. */
    private static long produce(KafkaProducer<Long, Long> producer, AtomicBoolean stopping) {
        long next = 0;
        try {
            for (; !stopping.get(); next++) {
                producer.send(new ProducerRecord<>(NUMBERS, next)).get();
                Thread.sleep(20);
            }
        } catch (Exception failure) {
            throw new IllegalStateException("number " + next + " was not acknowledged", failure);
        }
        return next;
    }
}

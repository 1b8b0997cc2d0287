package birds;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.kafka.annotation.KafkaListener;

@SpringBootApplication
public class Birds {
    final BlockingQueue<String> seen = new LinkedBlockingQueue<>();

    public static void main(String[] arguments) {
        SpringApplication.run(Birds.class, arguments);
    }

    @KafkaListener(topics = "birds", groupId = "watchers", properties = "auto.offset.reset=earliest")
    void see(String bird) {
        seen.add(bird);
    }
}

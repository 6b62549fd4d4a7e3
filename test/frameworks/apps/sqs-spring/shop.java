package shop;

import io.awspring.cloud.sqs.annotation.SqsListener;
import io.awspring.cloud.sqs.operations.SqsTemplate;
import java.net.URI;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Profile;
import org.springframework.stereotype.Component;

@SpringBootApplication
class Shop {
  public record Mail(String name) {}

  @Component
  @Profile("worker")
  static class Mailer {
    @SqsListener("jobs")
    void send(Mail mail) throws Exception {
      URI.create(System.getenv("WITNESS") + mail.name()).toURL().openStream().close();
    }
  }

  public static void main(String[] names) {
    var application = new SpringApplication(Shop.class);
    if (names.length == 0) application.setAdditionalProfiles("worker");
    var template = application.run().getBean(SqsTemplate.class);
    for (var name : names) {
      var seconds = name.equals("delayed") ? 20 : 0;
      template.send(to -> to.queue("jobs").payload(new Mail(name)).delaySeconds(seconds));
    }
    if (names.length > 0) System.exit(0);
  }
}

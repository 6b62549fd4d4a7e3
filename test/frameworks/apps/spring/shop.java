package shop;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpSession;
import java.net.URI;
import java.util.Objects;
import java.util.UUID;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.http.HttpStatus;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.server.ResponseStatusException;

@SpringBootApplication
@RestController
class Shop {
  public static void main(String[] args) {
    SpringApplication.run(Shop.class, args);
  }

  @GetMapping("/form")
  String form(HttpSession session) {
    session.setAttribute("token", read(session, "token", UUID.randomUUID().toString()));
    return read(session, "token", "");
  }

  @GetMapping("/sign-in")
  String signIn(HttpServletRequest request, HttpSession session, String user, String token) {
    if (!token.equals(session.getAttribute("token"))) {
      throw new ResponseStatusException(HttpStatus.FORBIDDEN);
    }
    request.changeSessionId();
    session.setAttribute("user", user);
    return "ok";
  }

  @GetMapping("/me")
  String me(HttpSession session) {
    return read(session, "user", "nobody") + " " + read(session, "cart", "");
  }

  @GetMapping("/add")
  String add(HttpSession session, String item, String wait) throws Exception {
    if (wait != null) URI.create(wait).toURL().openStream().close();
    session.setAttribute("cart", read(session, "cart", "") + item);
    return "ok";
  }

  @GetMapping("/sign-out")
  String signOut(HttpSession session) {
    session.invalidate();
    return "ok";
  }

  static String read(HttpSession session, String name, String otherwise) {
    return Objects.toString(session.getAttribute(name), otherwise);
  }
}

import java.time.Duration;
import java.util.Arrays;

/** The flags of ../client-go/elector, in the form `--name=value`. */
record Flags(String[] args) {
  String text(String name) {
    String prefix = "--" + name + "=";
    return Arrays.stream(args)
        .filter(arg -> arg.startsWith(prefix))
        .findFirst()
        .orElseThrow(() -> new IllegalArgumentException("--" + name + " is required"))
        .substring(prefix.length());
  }

  boolean isSet(String name) {
    return Boolean.parseBoolean(text(name));
  }

  Duration duration(String name) {
    return Duration.ofMillis(Long.parseLong(text(name).replace("ms", "")));
  }
}

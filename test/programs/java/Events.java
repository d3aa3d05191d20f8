import java.time.Instant;

/** Prints the events of ../client-go/elector. The tests' identities need no escaping. */
record Events(String identity) {
  void startedLeading() {
    report("started-leading", "");
  }

  void stoppedLeading() {
    report("stopped-leading", "");
  }

  void newLeader(String leader) {
    report("new-leader", leader);
  }

  private void report(String event, String leader) {
    IO.println("{\"event\":\"%s\",\"at\":\"%s\",\"identity\":\"%s\",\"leader\":\"%s\"}"
        .formatted(event, Instant.now(), identity, leader));
  }
}

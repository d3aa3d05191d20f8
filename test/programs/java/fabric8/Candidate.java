import io.fabric8.kubernetes.client.Config;
import io.fabric8.kubernetes.client.KubernetesClientBuilder;
import io.fabric8.kubernetes.client.extended.leaderelection.LeaderCallbacks;
import io.fabric8.kubernetes.client.extended.leaderelection.LeaderElectionConfigBuilder;
import io.fabric8.kubernetes.client.extended.leaderelection.resourcelock.ConfigMapLock;
import io.fabric8.kubernetes.client.extended.leaderelection.resourcelock.LeaseLock;
import io.fabric8.kubernetes.client.extended.leaderelection.resourcelock.Lock;

Lock lockOf(Flags flags) {
  String namespace = flags.text("namespace"), name = flags.text("name"), identity = flags.text("identity");
  return switch (flags.text("lock-type")) {
    case "leases" -> new LeaseLock(namespace, name, identity);
    case "configmaps" -> new ConfigMapLock(namespace, name, identity);
    default -> throw new IllegalArgumentException("unknown --lock-type");
  };
}

/** A candidate on fabric8's elector. It exits when it loses the lock. */
void main(String[] args) {
  var flags = new Flags(args);
  var events = new Events(flags.text("identity"));
  var config = Config.fromKubeconfig(new File(flags.text("kubeconfig")));
  var election = new LeaderElectionConfigBuilder()
      .withName(flags.text("name"))
      .withLock(lockOf(flags))
      .withLeaseDuration(flags.duration("lease-duration"))
      .withRenewDeadline(flags.duration("renew-deadline"))
      .withRetryPeriod(flags.duration("retry-period"))
      .withReleaseOnCancel(flags.isSet("release-on-cancel"))
      .withLeaderCallbacks(new LeaderCallbacks(events::startedLeading, events::stoppedLeading, events::newLeader))
      .build();
  var elector = new KubernetesClientBuilder().withConfig(config).build().leaderElector().withConfig(election).build();
  var running = elector.start();
  Runtime.getRuntime().addShutdownHook(new Thread(() -> running.cancel(true)));
  running.exceptionally(_ -> null).join();
  System.exit(1);
}

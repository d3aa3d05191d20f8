import io.kubernetes.client.extended.leaderelection.LeaderElectionConfig;
import io.kubernetes.client.extended.leaderelection.LeaderElector;
import io.kubernetes.client.extended.leaderelection.Lock;
import io.kubernetes.client.extended.leaderelection.resourcelock.ConfigMapLock;
import io.kubernetes.client.extended.leaderelection.resourcelock.EndpointsLock;
import io.kubernetes.client.extended.leaderelection.resourcelock.LeaseLock;
import io.kubernetes.client.openapi.Configuration;
import io.kubernetes.client.util.ClientBuilder;
import io.kubernetes.client.util.KubeConfig;

Lock lockOf(Flags flags) {
  String namespace = flags.text("namespace"), name = flags.text("name"), identity = flags.text("identity");
  return switch (flags.text("lock-type")) {
    case "leases" -> new LeaseLock(namespace, name, identity);
    case "configmaps" -> new ConfigMapLock(namespace, name, identity);
    case "endpoints" -> new EndpointsLock(namespace, name, identity);
    default -> throw new IllegalArgumentException("unknown --lock-type");
  };
}

/** A candidate on the official Java client's elector. It exits when it loses the lock. */
void main(String[] args) throws IOException {
  var flags = new Flags(args);
  var events = new Events(flags.text("identity"));
  var config = KubeConfig.loadKubeConfig(new FileReader(flags.text("kubeconfig")));
  var client = ClientBuilder.kubeconfig(config).build();
  String userAgent = System.getProperty("userAgent");
  if (userAgent != null) client.setUserAgent(userAgent);
  Configuration.setDefaultApiClient(client);
  var election = new LeaderElectionConfig(lockOf(flags),
      flags.duration("lease-duration"), flags.duration("renew-deadline"), flags.duration("retry-period"));
  var elector = new LeaderElector(election);
  if (flags.isSet("release-on-cancel")) Runtime.getRuntime().addShutdownHook(new Thread(elector::close));
  elector.run(events::startedLeading, events::stoppedLeading, events::newLeader);
  System.exit(1);
}

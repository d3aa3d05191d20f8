// Command manager is a controller-runtime manager with leader election and no controllers. It keeps the library's
// defaults: its identity is the host name and a UUID, and it exits with code 1 when it loses the lock.
package main

import (
	"flag"
	"os"
	"time"

	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/client/config"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/manager/signals"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"
)

func main() {
	name := flag.String("name", "", "name of the Lease, in the namespace of the pod")
	lease := flag.Duration("leader-elect-lease-duration", 15*time.Second, "")
	deadline := flag.Duration("leader-elect-renew-deadline", 10*time.Second, "")
	retry := flag.Duration("leader-elect-retry-period", 2*time.Second, "")
	flag.Parse()
	log.SetLogger(klog.Background())
	mgr, err := manager.New(config.GetConfigOrDie(), manager.Options{
		LeaderElection:                true,
		LeaderElectionID:              *name,
		LeaderElectionReleaseOnCancel: true,
		LeaseDuration:                 lease,
		RenewDeadline:                 deadline,
		RetryPeriod:                   retry,
		// No port, so that several can share a node's network.
		Metrics: server.Options{BindAddress: "0"},
	})
	if err == nil {
		err = mgr.Start(signals.SetupSignalHandler())
	}
	if err != nil {
		log.Log.Error(err, "the manager has stopped")
		os.Exit(1)
	}
}

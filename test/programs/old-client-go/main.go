// Command old-client-go is a candidate on client-go 0.23, the last version that has every kind of lock.
// Its flags and events are a subset of those of ../client-go/elector.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

var (
	kubeconfig      = flag.String("kubeconfig", "", "path of the kubeconfig file")
	namespace       = flag.String("namespace", "default", "namespace of the lock")
	name            = flag.String("name", "", "name of the lock")
	identity        = flag.String("identity", "", "holder identity of this candidate")
	lockType        = flag.String("lock-type", resourcelock.LeasesResourceLock, "kind of lock")
	leaseDuration   = flag.Duration("lease-duration", 15*time.Second, "how long others wait after the last renewal they saw")
	renewDeadline   = flag.Duration("renew-deadline", 10*time.Second, "how long the holder keeps trying to renew")
	retryPeriod     = flag.Duration("retry-period", 2*time.Second, "pause between tries")
	releaseOnCancel = flag.Bool("release-on-cancel", false, "release the lock when the election ends")
)

func report(event, leader string) {
	line := map[string]any{"event": event, "at": time.Now().UTC(), "identity": *identity, "leader": leader}
	_ = json.NewEncoder(os.Stdout).Encode(line)
}

func main() {
	flag.Parse()
	config, err := clientcmd.BuildConfigFromFlags("", *kubeconfig)
	if err != nil {
		log.Fatal(err)
	}
	lock, err := resourcelock.NewFromKubeconfig(*lockType, *namespace, *name,
		resourcelock.ResourceLockConfig{Identity: *identity}, config, *renewDeadline)
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
		Lock:            lock,
		LeaseDuration:   *leaseDuration,
		RenewDeadline:   *renewDeadline,
		RetryPeriod:     *retryPeriod,
		ReleaseOnCancel: *releaseOnCancel,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(context.Context) { report("started-leading", "") },
			OnStoppedLeading: func() { report("stopped-leading", "") },
			OnNewLeader:      func(leader string) { report("new-leader", leader) },
		},
	})
	os.Exit(1)
}

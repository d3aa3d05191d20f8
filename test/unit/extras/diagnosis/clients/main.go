// Command leader takes part in an election with client-go or controller-runtime, and leaves all logging to those libraries.
package main

import (
	"context"
	"flag"
	"os"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/client/config"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/manager/signals"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"
)

var (
	library   = flag.String("library", "client-go", "client-go or controller-runtime")
	namespace = flag.String("namespace", "default", "namespace of the lock")
	name      = flag.String("name", "", "name of the lock")
	pod       = flag.String("pod", "", "name of the pod, for client-go; controller-runtime uses the host name")
	lease     = flag.Duration("lease-duration", 15*time.Second, "")
	deadline  = flag.Duration("renew-deadline", 10*time.Second, "")
	retry     = flag.Duration("retry-period", 2*time.Second, "")
	release   = flag.Bool("release", false, "release the lock when the election ends")
	console   = flag.Bool("console", false, "controller-runtime: zap's console format instead of JSON")
	afterLoss = flag.String("after-loss", "exit", "client-go: exit, idle or retry")
	busyAfter = flag.Duration("busy-after", 0, "client-go: after leading this long, use up the rate limiter that the election shares")
)

func main() {
	flag.Parse()
	ctx := signals.SetupSignalHandler()
	if *library == "controller-runtime" {
		runManager(ctx)
		return
	}
	runElector(ctx)
}

func runManager(ctx context.Context) {
	log.SetLogger(zap.New(zap.UseDevMode(*console)))
	mgr, err := manager.New(config.GetConfigOrDie(), manager.Options{
		Metrics:                       metrics.Options{BindAddress: "0"},
		LeaderElection:                true,
		LeaderElectionID:              *name,
		LeaderElectionNamespace:       *namespace,
		LeaderElectionReleaseOnCancel: *release,
		LeaseDuration:                 lease,
		RenewDeadline:                 deadline,
		RetryPeriod:                   retry,
	})
	if err == nil {
		err = mgr.Start(ctx)
	}
	if err != nil {
		log.Log.WithName("setup").Error(err, "problem running manager")
		os.Exit(1)
	}
}

func runElector(ctx context.Context) {
	rest := config.GetConfigOrDie()
	rest.QPS, rest.Burst = 5, 10
	client := kubernetes.NewForConfigOrDie(rest)
	election := leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta:  metav1.ObjectMeta{Namespace: *namespace, Name: *name},
			Client:     client.CoordinationV1(),
			LockConfig: resourcelock.ResourceLockConfig{Identity: *pod + "_" + string(uuid.NewUUID())},
		},
		LeaseDuration:   *lease,
		RenewDeadline:   *deadline,
		RetryPeriod:     *retry,
		ReleaseOnCancel: *release,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(ctx context.Context) { work(ctx, client) },
			OnStoppedLeading: func() {},
		},
	}
	leaderelection.RunOrDie(ctx, election)
	for *afterLoss == "retry" && ctx.Err() == nil {
		leaderelection.RunOrDie(ctx, election)
	}
	if *afterLoss == "idle" {
		<-ctx.Done()
	}
	if ctx.Err() == nil {
		klog.ErrorS(nil, "leaderelection lost")
		klog.FlushAndExit(klog.ExitFlushTimeout, 1)
	}
}

func work(ctx context.Context, client kubernetes.Interface) {
	if *busyAfter == 0 {
		return
	}
	time.Sleep(*busyAfter)
	for range 200 {
		go client.CoordinationV1().Leases(*namespace).List(ctx, metav1.ListOptions{Limit: 1})
	}
}

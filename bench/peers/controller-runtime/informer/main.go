// Command informer keeps all Leases in the cache of a client-go informer, and does nothing else with them. For each line on standard
// input, it prints how many updates it has seen. The first answer comes once the list is complete.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"log"
	"os"
	"sync/atomic"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

func main() {
	server := flag.String("server", "", "URL of the API server")
	caFile := flag.String("ca-file", "", "file with its CA certificate")
	flag.Parse()

	config := &rest.Config{Host: *server, CAFile: *caFile, QPS: -1}
	config.ContentType = runtime.ContentTypeProtobuf
	client := coordination.NewForConfigOrDie(config)
	source := cache.NewListWatchFromClient(client.RESTClient(), "leases", "", fields.Everything())
	informer := cache.NewSharedInformer(source, &coordinationv1.Lease{}, 0)

	var updates atomic.Int64
	handler := cache.ResourceEventHandlerFuncs{UpdateFunc: func(_, _ any) { updates.Add(1) }}
	if _, err := informer.AddEventHandler(handler); err != nil {
		log.Fatal(err)
	}
	never := make(chan struct{})
	go informer.Run(never)
	cache.WaitForCacheSync(never, informer.HasSynced)
	for questions := bufio.NewScanner(os.Stdin); questions.Scan(); {
		fmt.Println(updates.Load())
	}
}

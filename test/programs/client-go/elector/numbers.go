package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
)

const numberPeriod = 50 * time.Millisecond

// numberer is the work of a leader: it hands out numbers, and keeps the last one in a ConfigMap. Like most controllers it reads
// the state when it begins to lead, and relies on being the only one from then on.
type numberer struct {
	maps     corev1.ConfigMapInterface
	name     string
	identity string
	events   *eventWriter
}

// run hands out numbers until ctx ends.
func (n numberer) run(ctx context.Context) {
	last := 0
	if stored, err := n.maps.Get(ctx, n.name, metav1.GetOptions{}); err == nil {
		last, _ = strconv.Atoi(stored.Data["last"])
	}
	refused := false
	for ctx.Err() == nil {
		// The name makes each write a change: the API server accepts a write that changes nothing from anybody.
		patch := fmt.Sprintf(`{"data":{"last":"%d","by":%q}}`, last+1, n.identity)
		_, err := n.maps.Patch(ctx, n.name, types.MergePatchType, []byte(patch), metav1.PatchOptions{})
		if err == nil {
			last++
			n.events.write(event{Event: "number", Identity: n.identity, Number: last})
		} else if !refused && ctx.Err() == nil {
			n.events.write(event{Event: "error", Identity: n.identity, Message: "could not hand out a number", Error: err.Error()})
		}
		refused = err != nil
		time.Sleep(numberPeriod)
	}
}

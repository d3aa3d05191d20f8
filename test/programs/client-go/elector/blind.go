package main

import (
	"context"

	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// blindLock makes a stopping leader release the lock whoever holds it. client-go 0.36 does that by itself, and 0.38 compares
// the holder first.
type blindLock struct {
	resourcelock.Interface
	running context.Context
}

func (l blindLock) Get(ctx context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	record, raw, err := l.Interface.Get(ctx)
	if record == nil || l.running.Err() == nil {
		return record, raw, err
	}
	misread := *record
	misread.HolderIdentity = l.Identity()
	return &misread, raw, err
}

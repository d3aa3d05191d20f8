"""A candidate on the official Python client's elector. It exits when it loses the lock.

Its flags and events are a subset of those of ../client-go/elector.
"""
import json
import sys
import threading
import time
from datetime import UTC, datetime

from kubernetes import config
from kubernetes.leaderelection import electionconfig, leaderelection
from kubernetes.leaderelection.resourcelock.configmaplock import ConfigMapLock
from kubernetes.leaderelection.resourcelock.leaselock import LeaseLock

FLAGS = dict(arg.removeprefix("--").split("=", 1) for arg in sys.argv[1:])
LOCKS = {"leases": LeaseLock, "configmaps": ConfigMapLock}
OUTPUT = threading.Lock()


def seconds(flag: str) -> int:
    return int(FLAGS[flag].removesuffix("ms")) // 1000


def report(event: str, leader: str = "") -> None:
    at = datetime.now(UTC).isoformat()
    with OUTPUT:
        print(json.dumps({"event": event, "at": at, "identity": FLAGS["identity"], "leader": leader}), flush=True)


def report_leaders(election: leaderelection.LeaderElection) -> None:
    """The library has no callback for a new leader."""
    leader = None
    while True:
        record = election.observed_record
        if record and record.holder_identity != leader:
            leader = record.holder_identity
            report("new-leader", leader)
        time.sleep(0.1)


def main() -> None:
    config.load_kube_config(FLAGS["kubeconfig"])
    election = leaderelection.LeaderElection(electionconfig.Config(
        LOCKS[FLAGS["lock-type"]](FLAGS["name"], FLAGS["namespace"], FLAGS["identity"]),
        lease_duration=seconds("lease-duration"),
        renew_deadline=seconds("renew-deadline"),
        retry_period=seconds("retry-period"),
        onstarted_leading=lambda: report("started-leading"),
        onstopped_leading=lambda: report("stopped-leading"),
    ))
    threading.Thread(target=report_leaders, args=(election,), daemon=True).start()
    election.run()
    sys.exit(1)


main()

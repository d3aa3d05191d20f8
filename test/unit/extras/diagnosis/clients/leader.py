"""Takes part in an election with the Python client: leader.py NAMESPACE NAME POD LEASE DEADLINE RETRY."""
import logging
import sys
import uuid

from kubernetes import config
from kubernetes.leaderelection import electionconfig, leaderelection
from kubernetes.leaderelection.resourcelock.leaselock import LeaseLock

namespace, name, pod, *durations = sys.argv[1:]
logging.basicConfig(level=logging.INFO)
config.load_kube_config()
lock = LeaseLock(name, namespace, f"{pod}_{uuid.uuid4()}")
leaderelection.LeaderElection(electionconfig.Config(lock, *map(int, durations), lambda: None, lambda: None)).run()
sys.exit(1)

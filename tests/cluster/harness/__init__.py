"""Clusters of real kvserver processes. README.md in the parent folder explains how to write a test."""

from .cluster import COMBINATIONS, QUICK, STORAGES, TRANSPORTS, Cluster
from .node import Node, Reply, fetch
from .sandbox import Sandbox
from .shell import PROJECT_ROOT, SEED, Shell
from .waiting import stays_true, wait_until

__all__ = ["COMBINATIONS", "PROJECT_ROOT", "QUICK", "SEED", "STORAGES", "TRANSPORTS", "Cluster", "Node", "Reply",
           "Sandbox", "Shell", "fetch", "stays_true", "wait_until"]

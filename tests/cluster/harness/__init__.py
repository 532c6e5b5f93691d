"""Clusters of real kvserver processes. README.md in the parent folder explains how to write a test."""

from .cluster import COMBINATIONS, STORAGES, TRANSPORTS, Cluster
from .node import Node, Reply
from .sandbox import Sandbox
from .waiting import wait_until

__all__ = ["COMBINATIONS", "STORAGES", "TRANSPORTS", "Cluster", "Node", "Reply", "Sandbox", "wait_until"]

"""A private Kafka server or cluster for a test, with faults on demand."""
from .program import DohleError
from .server import Dohle, Rule

__all__ = ["Dohle", "DohleError", "Rule"]

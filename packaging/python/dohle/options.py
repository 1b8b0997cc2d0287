"""The types of keyword arguments. docs/faults.md describes each key; `from_` is the protocol's `from`."""
from typing import Literal, TypedDict


class Matchers(TypedDict, total=False):
    client: str
    topic: str
    partition: int
    group: str
    transactional_id: str
    node: int
    from_: Literal["clients", "nodes"]


class Fault(Matchers, total=False):
    times: int
    skip: int
    probability: float
    seed: int
    error: str | int
    disconnect: bool
    lose_response: bool
    delay_ms: int
    throttle_ms: int
    apply: bool


class Security(TypedDict):
    protocol: str
    mechanism: str
    username: str
    password: str
    ca: str  # The path of the CA's certificate.
    client_config: str  # The path of a properties file for Java clients.

"""Change and read configs with single requests. `server` and `settle` are as in topic_client.py."""
from collections.abc import Iterable
from typing import Any

from topic_client import ask, wait_until_applied

TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP = 2, 4, 8, 16, 32
SET, DELETE, APPEND, SUBTRACT = range(4)


def _alter(server: Any, kind: int, name: str, configs: dict[str, Any], operation: int = SET, version: int = 1) -> Any:
    """Returns the resource's entry in the response. A value of None deletes the config."""
    changes = [{"Name": key, "ConfigOperation": DELETE, "Value": None} if value is None else
               {"Name": key, "ConfigOperation": operation, "Value": str(value)} for key, value in configs.items()]
    request = {"Resources": [{"ResourceType": kind, "ResourceName": name, "Configs": changes}]}
    (result,) = ask(server, "IncrementalAlterConfigs", version, request)["Responses"]
    return result


def try_alter(*arguments: Any, **options: Any) -> int:
    """Takes the arguments of _alter(). Returns the error code."""
    return _alter(*arguments, **options)["ErrorCode"]


def alter(server: Any, kind: int, name: str, configs: dict[str, Any], settle: bool = True, **options: int) -> None:
    result = _alter(server, kind, name, configs, **options)
    assert result["ErrorCode"] == 0, result
    if settle:
        wait_until_applied(server)


def describe(server: Any, kind: int, name: str, keys: Iterable[str] | None = None, **fields: bool) -> dict[str, Any]:
    """The entries of the response by config name, with their synonyms."""
    resource = {"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": None if keys is None else list(keys)}
    (result,) = ask(server, "DescribeConfigs", 4, {"Resources": [resource], "IncludeSynonyms": True, **fields})["Results"]
    assert result["ErrorCode"] == 0, result
    by_name = {config["Name"]: config for config in result["Configs"]}
    assert len(by_name) == len(result["Configs"]), "a config is listed twice"
    return by_name

"""The warm-up rule: when a figure has settled and may be measured."""
from collections.abc import Callable
from dataclasses import dataclass

ROUNDS = 3
TOLERANCE = 0.10

Figures = dict[str, float]
# Applies the load for at least the given seconds; returns the seconds that it ran and its figures.
Round = Callable[[float], tuple[float, Figures]]


@dataclass(frozen=True)
class Plan:
    min_warmup_s: float
    max_warmup_s: float
    round_s: float = 2
    measure_s: float = 10


@dataclass
class Measurement:
    figures: Figures
    unsettled: list[str]  # Figures that must not be published.
    measured_s: float
    warmup_s: float
    warmup_rounds: dict[str, list[float]]


def agree(values: list[float]) -> bool:
    """Whether the largest of the last ROUNDS values is at most TOLERANCE above the smallest."""
    last = values[-ROUNDS:]
    return len(last) == ROUNDS and 0 < max(last) <= min(last) * (1 + TOLERANCE)


def measure(run_round: Round, plan: Plan) -> Measurement:
    """Warm up until every figure has settled or the limit is reached, then measure in one further round.

    Agreement before the minimum warm-up does not count: a JIT compiler has plateaus.
    """
    history: dict[str, list[float]] = {}
    settled: set[str] = set()
    warmup_s = 0.0
    while True:
        seconds, figures = run_round(plan.round_s)
        warmup_s += seconds
        for name, value in figures.items():
            history.setdefault(name, []).append(value)
            if warmup_s >= plan.min_warmup_s and agree(history[name]):
                settled.add(name)
        if settled == set(history) or warmup_s >= plan.max_warmup_s:
            break
    seconds, figures = run_round(plan.measure_s)
    return Measurement(figures, sorted(set(figures) - settled), seconds, warmup_s, history)

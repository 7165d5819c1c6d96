"""Rounds, medians and Markdown tables."""

import statistics
from collections.abc import Callable, Iterable, Mapping, Sequence

from .base import T, note

Figures = dict[str, float]


def alternate(subjects: Sequence[T], rounds: int, measure: Callable[[T], Figures]) -> dict[T, list[Figures]]:
    """Measures each subject once a round, in the order AB BA, so that a drift in the machine's speed favours neither."""
    runs: dict[T, list[Figures]] = {subject: [] for subject in subjects}
    for turn in range(rounds):
        for subject in reversed(subjects) if turn % 2 else subjects:
            figures = measure(subject)
            runs[subject].append(figures)
            note(f"round {turn + 1}, {subject}: " + " ".join(f"{name}={cell(value)}" for name, value in figures.items()))
    return runs


def medians(runs: Mapping[T, list[Figures]]) -> dict[T, Figures]:
    return {subject: {name: statistics.median(run[name] for run in own) for name in own[0]} for subject, own in runs.items()}


def cell(value: object) -> str:
    if isinstance(value, float):
        return f"{value:,.{0 if value >= 100 else 1 if value >= 10 else 2}f}"
    return f"{value:,}" if isinstance(value, int) else "" if value is None else str(value)


def print_row(*values: object) -> None:
    print("| " + " | ".join(map(cell, values)) + " |")


def print_table(titles: Sequence[str], rows: Iterable[Sequence[object]] = (), labels: int = 1) -> None:
    """The first `labels` columns are aligned left."""
    print()
    print_row(*titles)
    print("|" + "---|" * labels + "--:|" * (len(titles) - labels))
    for row in rows:
        print_row(*row)


def print_comparison(measures: Mapping[str, str], stores: Mapping[str, Figures], etcd_version: str) -> None:
    """A row for each measure, and a column for each store that ran. A ratio above 1 favours Swiftwater."""
    titles = {store: title for store, title in (("etcd", f"etcd {etcd_version}"), ("swiftwater", "Swiftwater")) if store in stores}
    has_both = len(titles) == 2
    print_table(["Measure", *titles.values(), *["Ratio"] * has_both])
    for name, label in measures.items():
        values = [stores[store][name] for store in titles]
        above, below = (values[-1], values[0]) if label.endswith("per second") else (values[0], values[-1])
        print_row(label, *values, *[above / below if below else None] * has_both)

"""Bar charts that compare stores."""

import subprocess
from collections.abc import Mapping
from pathlib import Path

from .base import ROOT
from .report import Figures, cell


def install() -> None:
    subprocess.run([ROOT / "scripts/setup", "plot"], check=True)


def draw_bars(panels: Mapping[str, Mapping[str, Figures]], unit: str, path: Path) -> None:
    """`panels` holds the same rows for each title and store.

    Rows differ by orders of magnitude, and a logarithmic axis would hide a factor of two. So each row has its own linear scale.
    """
    import matplotlib  # type: ignore[import-not-found,unused-ignore]
    from matplotlib.figure import Figure  # type: ignore[import-not-found,unused-ignore]

    matplotlib.rcParams.update({"svg.fonttype": "none", "font.size": 9})
    first = next(iter(panels.values()))
    rows = list(next(iter(first.values())))
    figure = Figure(figsize=(8, 1 + 0.19 * len(rows) * len(first)), layout="constrained")
    for axes, (title, stores) in zip(figure.subplots(1, len(panels), sharey=True, squeeze=False)[0], panels.items(), strict=True):
        height = 0.8 / len(stores)
        other_colors = iter(("C1", "0.6"))
        for number, (store, figures) in enumerate(stores.items()):
            places = [place - 0.4 + (number + 0.5) * height for place in range(len(rows))]
            widths = [figures[row] / max(own[row] for own in stores.values()) for row in rows]
            bars = axes.barh(places, widths, height, label=store, color="C0" if store == "Swiftwater" else next(other_colors))
            axes.bar_label(bars, [cell(figures[row]) for row in rows], padding=3, fontsize=8)
        axes.set(title=title, xlim=(0, 1.25), ylim=(len(rows) - 0.5, -0.5), xticks=[])
        axes.set_yticks(range(len(rows)), rows)
        axes.spines[["top", "right", "bottom"]].set_visible(False)
    figure.legend(*axes.get_legend_handles_labels(), loc="outside upper center", ncols=len(first), frameon=False)
    figure.supxlabel(f"{unit}. Each row has its own scale.", fontsize=9)
    figure.savefig(path)

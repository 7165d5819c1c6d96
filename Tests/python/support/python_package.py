"""The checkout's Python package."""

import importlib
import sys

from rig import ROOT

SOURCE = ROOT / "swiftwater-python/src"


def load():
    """The suites' own stubs may have been imported under the same name."""
    if str(SOURCE) not in sys.path:
        sys.path.insert(0, str(SOURCE))
        sys.modules.pop("swiftwater", None)
    return importlib.import_module("swiftwater")

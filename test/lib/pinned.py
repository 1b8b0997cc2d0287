"""PyYAML as `./dev` installs it, also for a suite that runs outside that virtual environment."""
import sys

from dohle import ROOT

sys.path += map(str, ROOT.glob("build/tidy-venv/lib/*/site-packages"))
import yaml

__all__ = ["yaml"]

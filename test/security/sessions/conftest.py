"""This suite uses the helpers of four others."""
import sys

from dohle import ROOT

sys.path += [str(ROOT / "test" / folder) for folder in ("cluster/console", "security/provider", "project/releases", "cli/backup")]

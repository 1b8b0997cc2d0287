"""This suite uses the helpers of three others."""
import sys

from dohle import ROOT

sys.path += [str(ROOT / "test" / folder) for folder in ("cluster/console", "security/provider", "cli/backup")]

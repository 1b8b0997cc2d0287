"""These cases use the helpers of other suites."""
import sys

from dohle import ROOT

sys.path += [str(ROOT / "test" / folder) for folder in ("cli/backup", "security/acls", "ecosystem/clients")]

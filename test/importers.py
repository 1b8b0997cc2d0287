"""Which files of the tests import a changed Python module, directly or through others."""
import functools
import re
from pathlib import Path

from selection import ROOT

SHARED = "test/lib"


@functools.cache
def imports() -> dict[str, set[str]]:
    """For each Python file below test/, the names of the modules that it imports."""
    files = [*ROOT.glob("test/**/*.py"), *ROOT.glob("test/**/run-*")]
    return {str(path.relative_to(ROOT)): set(re.findall(r"^\s*(?:from|import) (\w+)", path.read_text(), re.MULTILINE)) for path in files}


def can_reach(importer: Path, module: Path) -> bool:
    """A suite names another suite's folder, in some file of its own, to import from there."""
    return (str(module.parent) in (SHARED, str(importer.parent))
            or any(f'{module.parent.name}"' in (ROOT / name).read_text() for name in imports() if Path(name).parent == importer.parent))


def of(changed: list[str]) -> set[str]:
    found: set[str] = set()
    waiting = [name for name in changed if name.startswith("test/")]
    while waiting:
        if (module := Path(waiting.pop())).suffix == ".py":
            new = {name for name, modules in imports().items() if module.stem in modules and name not in found and can_reach(Path(name), module)}
            found |= new
            waiting += new
    return found

"""Check includes and undefined symbols against src/LAYERS. All paths are relative to src/.

A line is `unit: dependency...`. A unit is a layer (`broker`) or one of its subfolders (`broker/produce`).
A dependency is a unit with an earlier line, which rules out cycles, or one header of such a unit.

- Dependencies are not transitive. A subfolder also has the dependencies of its layer.
- Once one subfolder of a layer has a line, all of them need one. Files directly in that layer are then
  visible to every subfolder and may depend on none of them.
- A header named `*_inside.h` is private to its folder.
"""
import re
from collections.abc import Iterator, Mapping
from posixpath import dirname

Violation = tuple[str, str]  # Path, message.


def layer_of(path: str) -> str:
    return path.partition("/")[0]


class Layers:
    def __init__(self, text: str, sources: Mapping[str, str]) -> None:
        """`text` is the content of src/LAYERS; `sources` maps each file to check to its content."""
        lines = [line.partition("#")[0].partition(":") for line in text.splitlines()]
        self.lines = [(unit.strip(), rest.split()) for unit, _, rest in lines if unit.strip()]
        self.dependencies = dict(self.lines)
        self.divided = {layer_of(unit) for unit in self.dependencies if "/" in unit}
        self.sources = sources

    def unit_of(self, path: str) -> str:
        return "/".join(dirname(path).split("/")[:2]) if layer_of(path) in self.divided else layer_of(path)

    def allowed(self, path: str) -> set[str]:
        """The units and single headers that a file may depend on."""
        units = {self.unit_of(path), layer_of(path)}
        return units.union(*(self.dependencies.get(unit, []) for unit in units))

    def may_use(self, path: str, target: str) -> bool:
        names = {target, self.unit_of(target)}
        if layer_of(target) != layer_of(path):
            names.add(layer_of(target))
        return bool(names & self.allowed(path))

    def refusal(self, path: str, target: str) -> str:
        return f"src/LAYERS does not let {self.unit_of(path)} depend on {self.unit_of(target)}"

    def check_table(self) -> Iterator[Violation]:
        units = {unit for path in self.sources for unit in (self.unit_of(path), layer_of(path))}
        earlier: set[str] = set()
        for unit, dependencies in self.lines:
            if unit in earlier:
                yield "LAYERS", f"{unit} has more than one line"
            if unit not in units:
                yield "LAYERS", f"{unit} is not a layer or subfolder with sources"
            if "/" in unit and layer_of(unit) not in earlier:
                yield "LAYERS", f"{unit} must come after {layer_of(unit)}"
            for name in dependencies:
                # A dependency on another layer covers all its subfolders, so they must come first too.
                covered = {each for each in self.dependencies if layer_of(each) == name != layer_of(unit)}
                covered.add(self.unit_of(name) if name.endswith(".h") else name)
                for later in sorted(covered - earlier):
                    yield "LAYERS", f"{unit} depends on {later}, which has no earlier line"
            earlier.add(unit)
        for unit in sorted(units - earlier):
            yield "LAYERS", f"{unit} has no line"

    def check_includes(self) -> Iterator[Violation]:
        for path, text in self.sources.items():
            for target in re.findall(r'^#\s*include "([^"]+)"', text, re.MULTILINE):
                if "/" not in target or ".." in target.split("/"):
                    yield path, f"include {target} by its path below src/"
                elif layer_of(target) == "gen":
                    if "wire" not in self.allowed(path):
                        yield path, f"includes {target}, but generated headers need a dependency on wire"
                elif target.endswith("_inside.h") and not path.startswith(dirname(target) + "/"):
                    yield path, f"includes {target}, which is private to {dirname(target)}"
                elif not self.may_use(path, target):
                    yield path, f"includes {target}; {self.refusal(path, target)}"

    def check_symbols(self, defined: Mapping[str, str], undefined: Mapping[str, list[str]]) -> Iterator[Violation]:
        """Find dependencies that a declaration in a shared header hides from the include check.

        `defined` maps a symbol to its source file; `undefined` maps a source file to the symbols it needs.
        """
        for path, names in undefined.items():
            granted = {word for name in self.allowed(path) for word in re.findall(r"\w+", self.sources.get(name, ""))}
            for name in names:
                target = defined.get(name)
                if target and name not in granted and not self.may_use(path, target):
                    yield path, f"uses `{name}` of {target}; {self.refusal(path, target)}"

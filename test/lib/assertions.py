"""Make a failed `assert`, until() or wait_for() show the values that it compared.

pytest does that neither for waits nor inside all(), and only in modules that it imports. instrument() recompiles the functions that are already
loaded, however their script was started. Each operand is still evaluated once, and in the same order.
"""
import ast
import builtins
import functools
import gc
import os
import threading
import types
from collections.abc import Iterator
from pathlib import Path
from typing import Any

WAITS = ("until", "wait_for")
VALUE_CHARACTERS = 600
_thread = threading.local()


def safe_repr(value: object) -> str:
    try:
        return repr(value)
    except Exception as error:
        return f"<repr() raised {type(error).__name__}>"


def shown(values: dict[str, object]) -> Iterator[str]:
    """Of a long value, it shows the end and the beginning. Several long values begin shortly before their first difference."""
    texts = {source: safe_repr(value) for source, value in values.items() if not callable(value)}
    long, half = [text for text in texts.values() if len(text) > VALUE_CHARACTERS], VALUE_CHARACTERS // 2
    start = max(len(os.path.commonprefix(long)) - half // 2, 0) if len(set(long)) > 1 else 0
    for source, text in texts.items():
        if len(text) > VALUE_CHARACTERS:
            text = f"{'... ' * bool(start)}{text[start:start + half]} ... {text[-half:]} ({len(text)} characters)"
        yield f"    {source} = {text}"


class Operands:
    """A context that collects the last value of each operand, and adds them as notes to an exception that leaves it."""

    def __enter__(self) -> None:
        self.outer, _thread.values = getattr(_thread, "values", None), {}

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        values, _thread.values = _thread.values, self.outer
        if isinstance(error, Exception):
            for line in shown(values):
                error.add_note(line)


def record(source: str, value: Any) -> Any:
    if (values := getattr(_thread, "values", None)) is not None:
        values[source] = value
    return value


def called_name(call: ast.Call) -> str:
    return getattr(call.func, "id", getattr(call.func, "attr", ""))


def builtin_call(name: str, place: ast.AST, *arguments: ast.expr) -> ast.expr:
    return ast.copy_location(ast.Call(ast.copy_location(ast.Name(name, ast.Load()), place), list(arguments), []), place)


def recorded(node: ast.expr) -> ast.expr:
    """The same expression, but with calls of record() around its operands."""
    if isinstance(node, ast.Compare):
        node.left, *node.comparators = map(recorded, [node.left, *node.comparators])
    elif isinstance(node, ast.BoolOp):
        node.values = list(map(recorded, node.values))
    elif isinstance(node, ast.UnaryOp):
        node.operand = recorded(node.operand)
    elif isinstance(node, ast.GeneratorExp):
        node.elt = recorded(node.elt)
    elif not isinstance(node, (ast.Constant, ast.Starred, ast.Lambda)):
        source = ast.copy_location(ast.Constant(ast.unparse(node)), node)
        if isinstance(node, ast.Call) and called_name(node) in ("all", "any", "len", "search", "match", "fullmatch"):
            node.args = list(map(recorded, node.args))
        elif isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr in ("startswith", "endswith", "exists", "count"):
            node.func.value = recorded(node.func.value)
        return builtin_call("@record", node, source, node)
    return node


def rewrite(statements: list[Any]) -> None:
    for index, statement in enumerate(statements):
        if isinstance(statement, ast.Assert):
            statement.test = recorded(statement.test)
            statements[index] = ast.copy_location(ast.With([ast.withitem(builtin_call("@Operands", statement))], [statement]), statement)
        elif isinstance(call := getattr(statement, "value", None), ast.Call) and called_name(call) in WAITS:
            for argument in call.args:
                if isinstance(argument, ast.Lambda) and not isinstance(argument.body, ast.JoinedStr):
                    argument.body = recorded(argument.body)
        for block in ("body", "orelse", "finalbody", "handlers", "cases"):
            rewrite(getattr(statement, block, []))


def nested_code(code: types.CodeType) -> Iterator[types.CodeType]:
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield constant
            yield from nested_code(constant)


@functools.cache
def rewritten(file: str, folder: Path) -> dict[tuple[str, int], types.CodeType]:
    """The new code of a file's functions, by name and first line. Empty for a file outside `folder`."""
    path = Path(file).resolve()
    if not path.is_relative_to(folder) or not path.is_file():
        return {}
    tree = ast.parse(path.read_bytes())
    rewrite(tree.body)
    return {(code.co_qualname, code.co_firstlineno): code for code in nested_code(compile(tree, file, "exec")) if code.co_name != "<lambda>"}


def instrument(folder: Path) -> None:
    """Replaces the code of every function that was loaded from a file below `folder`. A call that is running keeps the old code."""
    vars(builtins).update({"@record": record, "@Operands": Operands})
    for function in gc.get_objects():
        if type(function) is types.FunctionType:
            old = function.__code__
            if new := rewritten(old.co_filename, folder).get((old.co_qualname, old.co_firstlineno)):
                function.__code__ = new

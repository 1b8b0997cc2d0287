"""What a search must find: a plain filter over all records, written from the manual and without shortcuts."""
import json
import re
from decimal import Decimal
from typing import NamedTuple

MISMATCH, UNDECIDED, MATCH = range(3)
ESCAPE = re.compile(rb'\\u[dD][89abAB][0-9a-fA-F]{2}\\u[dD][c-fC-F][0-9a-fA-F]{2}|\\u[0-9a-fA-F]{4}|\\["\\/bfnrt]')


class Part(NamedTuple):
    """A key or a value. If it names a schema, `decoded` is its JSON, or None if even the registry cannot decode it."""
    data: bytes | None
    has_schema: bool = False
    decoded: bytes | None = None


class Record(NamedTuple):
    offset: int
    timestamp: int
    key: Part
    value: Part
    headers: tuple[tuple[bytes, bytes | None], ...]
    transaction: str | None  # "committed", "aborted" or "open"


class Condition(NamedTuple):
    kind: str  # "grep", "key", "header" or "field"
    text: str
    ignores_case: bool = False
    is_regex: bool = False


class Members(list):
    """A JSON object, with its repeated names."""


class Number(str):
    """The spelling of a JSON number."""


def unescape(text):
    return ESCAPE.sub(lambda found: json.loads(b'"%s"' % found[0]).encode(errors="surrogatepass"), text)


def is_quoted(text):
    return len(text) >= 2 and text[:1] == text[-1:] == b'"'


def compare(condition, wanted, text):
    pattern = wanted.decode() if condition.is_regex else re.escape(wanted.decode())
    look = re.search if condition.kind == "grep" else re.fullmatch
    return look(pattern, text.decode(errors="surrogateescape"), re.IGNORECASE * condition.ignores_case) is not None


def has_text(condition, wanted, text):
    if text is None:
        return False
    forms = [text]
    if text.lstrip(b" \t\r\n")[:1] in (b"{", b"[", b'"'):
        forms.append(unescape(text))
        forms += [forms[1][1:-1]] * is_quoted(forms[1])
    return any(compare(condition, wanted, form) for form in forms)


def values_at(node, steps):
    if not steps:
        yield node
    elif isinstance(node, Members):
        for name, value in node:
            if steps[:name.count(".") + 1] == name.split("."):
                yield from values_at(value, steps[name.count(".") + 1:])
    elif isinstance(node, list):
        for element, rest in ([(e, steps[1:]) for e in node[int(steps[0]):][:1]] if steps[0].isdigit() else [(e, steps) for e in node]):
            yield from values_at(element, rest)


def scalars(node):
    if not isinstance(node, list):
        yield node if isinstance(node, str) else json.dumps(node)
    elif not isinstance(node, Members):
        for element in node:
            yield from scalars(element)


def has_field(condition, text):
    path, sign, wanted = condition.text.partition("=")
    path, wanted = path.strip().replace("[*]", ""), wanted.removeprefix("=").strip().encode()
    is_number = not condition.is_regex and re.fullmatch(rb"[-+]?\d+(\.\d*)?([eE][-+]?\d+)?", wanted)
    if is_quoted(wanted) and not condition.is_regex:
        wanted = unescape(wanted[1:-1])
    try:
        root = json.loads(text.decode(), strict=False, object_pairs_hook=Members, parse_int=Number, parse_float=Number)
    except ValueError:
        return False
    found = list(values_at(root, re.findall(r"[^.\[\]]+", path.removeprefix("$"))))
    return any(Decimal(scalar) == Decimal(wanted.decode()) if is_number and isinstance(scalar, Number) else compare(condition, wanted, scalar.encode())
               for node in found for scalar in scalars(node)) if sign else bool(found)


def judge_part(condition, part, decodes, may_fail=True):
    if part.data is None:
        return MISMATCH
    decoded = part.decoded if decodes else None
    text = part.data if decoded is None else decoded
    if has_field(condition, text) if condition.kind == "field" else has_text(condition, condition.text.encode(), text):
        return MATCH
    return UNDECIDED if part.has_schema and decoded is None and may_fail else MISMATCH


def judge_condition(condition, record, decodes):
    if condition.kind == "header":
        name, sign, wanted = condition.text.encode().partition(b"=")
        return MATCH * any(own == name and (not sign or has_text(condition, wanted, value)) for own, value in record.headers)
    if condition.kind != "grep":
        return judge_part(condition, record.key if condition.kind == "key" else record.value, decodes)
    in_headers = any(has_text(condition, condition.text.encode(), text) for header in record.headers for text in header)
    return max(MATCH * in_headers, judge_part(condition, record.key, decodes, may_fail=False), judge_part(condition, record.value, decodes))


def judge(conditions, record, decodes=True):
    """MATCH, MISMATCH or UNDECIDED. Without `decodes`, the reader has no registry."""
    return min((judge_condition(condition, record, decodes) for condition in conditions), default=MATCH)

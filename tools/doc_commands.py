#!/usr/bin/env python3
"""Regenerate docs/reference/commands.md from the help of build/dohle, or of the program that DOHLE names.

It converts the output of `dohle man`, which has the same text as `dohle help`, to Markdown.
"""
import argparse
import os
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PAGE = "docs/reference/commands.md"
COMMON_MIN = 5  # An option that this many commands describe in the same words is described only once.
Option = tuple[str, str]  # How it is written, and its description.
INTRODUCTION = """\
# Command reference

<!-- Generated from the help by tools/doc_commands.py. Do not edit. -->

`dohle help COMMAND` prints the same text for one command. Unless a command says otherwise, its exit code is 0 for success,
1 if the input is invalid or the operation failed, and 2 if the command line is invalid."""


def unescaped(roff: str) -> str:
    return re.sub(r"\\(.)", lambda match: {"-": "-", "e": "\\", "&": ""}[match[1]], roff)


def prose(roff: str) -> str:
    """One line of Markdown, in which options are code and pages of the manual are links."""
    def convert(match: re.Match[str]) -> str:
        if match["page"]:
            return f"[{match[0]}](../{match['page']})"
        if match["option"]:
            return f"`{match[0]}`"
        return match["code"] or ("&lt;" if match[0] == "<" else "\\" + match[0])

    return re.sub(r"(?P<code>`[^`]*`)|docs/(?P<page>[\w/-]+\.md(?:#[\w-]+)?)|(?<![\w-])(?P<option>--[a-z][a-z0-9-]*|-[A-Za-z]\b)"
                  r"|[\\*<\[\]]|(?<![^\W_])_", convert, " ".join(unescaped(roff).split()))


def options_of(section: str) -> list[Option]:
    return re.findall(r"^\.TP\n\.B (.*)\n((?:[^.].*\n)+)", section, re.MULTILINE)


def option_table(options: list[Option]) -> str:
    rows = [(f"`{unescaped(name)}`", prose(text)) for name, text in options]
    return "\n".join("| " + " | ".join(cell.replace("|", "\\|") for cell in row) + " |"
                     for row in [("Option", "Description"), ("---", "---"), *rows])


def long_name(option: Option) -> str:
    return str(re.findall(r"--\S+", unescaped(option[0]))[0])


def common_options(body: str) -> list[Option]:
    """Commands refer to these by name, so only one description of a name can be common."""
    common: dict[str, Option] = {}
    for option, count in Counter(options_of(body)).most_common():
        if count >= COMMON_MIN:
            common.setdefault(long_name(option), option)
    return list(common.values())


def paragraph(roff: str) -> str:
    if not roff.startswith(".nf\n"):
        return prose(roff)
    return "```text\n" + unescaped(re.sub(r"^\.(nf|fi)\n| +$", "", roff, flags=re.MULTILINE)) + "```"


def command_blocks(section: str, common: list[Option]) -> Iterator[str]:
    summary, *parts = re.split(r"^\.PP\n", section, flags=re.MULTILINE)
    yield prose(summary[0].upper() + summary[1:])
    for part in parts:
        yield paragraph(part.partition(".TP\n")[0])
        options = options_of(part)
        if own := [option for option in options if option not in common]:
            yield option_table(own)
        if shared := [long_name(option) for option in options if option in common]:
            yield "[Common options](#common-options): " + ", ".join(f"`{name}`" for name in shared) + "."


def page_blocks(man_page: str) -> Iterator[str]:
    body = man_page.partition(".SH COMMANDS\n")[2].partition(".SH EXIT STATUS\n")[0]
    _, *parts = re.split(r'^\.SS "(.*)"\n', body, flags=re.MULTILINE)
    common = common_options(body)
    yield from (INTRODUCTION, "## Common options", "Each command lists which of these options it takes.", option_table(common))
    for name, section in sorted(zip(parts[::2], parts[1::2], strict=True)):
        yield f"## {unescaped(name)}"
        yield from command_blocks(section, common)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing; exit with 1 if the page is out of date")
    check = parser.parse_args().check
    man_page = subprocess.check_output([os.environ.get("DOHLE", ROOT / "build/dohle"), "man"], text=True)
    text = "\n\n".join(page_blocks(man_page)) + "\n"
    if not check:
        (ROOT / PAGE).write_text(text)
    elif (ROOT / PAGE).read_text() != text:
        print(f"{PAGE} is out of date; run tools/doc_commands.py after a build", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())

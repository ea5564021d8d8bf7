"""Fills the texts of sections.toml with measured figures, and puts them into bench/results.md and README.md.

In a page, a generated part lies between `<!-- measured: NAME -->` and `<!-- end -->`."""

import json
import re
import statistics
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

# What measure.py keeps of a section: "version", "sources", "machine", "time", "commands", and the "figures" by their path.
# A "note" about this run may be added by hand.
Result = dict[str, Any]

SECTIONS = tomllib.loads(Path(__file__).with_name("sections.toml").read_text())
PAGES = ("bench/results.md", "README.md")
PART = re.compile(r"<!-- measured: (\S+) -->(?:(?!<!--).)*<!-- end -->", re.DOTALL)
PLACEHOLDER = re.compile(r"\{(max )?([^{}]+)\}")
MISSING = "Not measured for this version."
ORIGIN = "Measured separately: Cairn"


def flatten(path: str, value: Any) -> Iterator[tuple[str, Any]]:
    if isinstance(value, dict):
        if "step" in value:
            path += "/" + value.pop("step")
        for key, inner in value.items():
            yield from flatten(f"{path}/{key}", inner)
    elif isinstance(value, list):
        for inner in value:
            yield from flatten(path, inner)
    else:
        yield path, value


def parse_figures(command: str, text: str) -> dict[str, list[Any]]:
    """`text` has one or more JSON documents. Lists and repeated steps give a path several values."""
    figures: dict[str, list[Any]] = {}
    while text := text.lstrip():
        document, end = json.JSONDecoder().raw_decode(text)
        text = text[end:]
        for path, value in flatten(command, document):
            figures.setdefault(path, []).append(value)
    return figures


def fill(text: str, figures: dict[str, list[Any]]) -> str:
    def figure(placeholder: re.Match[str]) -> str:
        values = figures.get(placeholder[2])
        if not values or None in values:
            raise ValueError(f"the figure '{placeholder[2]}' is missing")
        if isinstance(values[0], str):
            return "\n".join(values)
        value = max(values) if placeholder[1] else statistics.median(values)
        return f"{float(f'{value:.{2 if value < 1 else 3}g}'):,.10g}"

    return PLACEHOLDER.sub(figure, text).strip()


def release(result: Result) -> str:
    return result["version"].partition("+")[0]


def build_of(result: Result) -> str:
    return result["version"].partition("+")[2]


def parts_of(name: str, result: Result | None, newest: Result) -> dict[str, str]:
    if not result:
        raise ValueError("it failed, or has not run")
    if (release(result), result["machine"]) != (release(newest), newest["machine"]):
        raise ValueError(f"its figures are from {release(result)} on {result['machine']}")
    if result.get("sources") != newest.get("sources"):
        raise ValueError(f"its figures are from {result['version']}, whose programs had other sources")
    if result["commands"] != SECTIONS[name]["run"]:
        raise ValueError("its commands have changed since it ran")
    note = f"\n\n{result['note']}" if "note" in result else ""
    return {part: fill(text, result["figures"]) + note for part, text in SECTIONS[name]["text"].items()}


def rewrite(root: Path, results: dict[str, Result]) -> dict[str, str]:
    """Rewrites all parts, for the build and machine of the last result. Returns the sections without figures, with the reasons.

    Raises ValueError and changes nothing if the pages' markers do not match the sections."""
    newest = list(results.values())[-1]
    parts, problems = {}, {}
    for name, section in SECTIONS.items():
        try:
            parts.update(parts_of(name, results.get(name), newest))
        except ValueError as error:
            parts.update(dict.fromkeys(section["text"], MISSING))
            problems[name] = str(error)
    build = build_of(newest)
    parts["version"] = f"**Cairn {release(newest)}** on {newest['machine']}." + (f"\nBuilt from {build}." if build else "")
    replace_parts(root, parts)
    return problems


def rewrite_some(root: Path, names: list[str], results: dict[str, Result]) -> dict[str, str]:
    """Rewrites only the parts of these sections, and adds its origin to each. Returns the sections that stay, with the reasons."""
    parts, problems = {}, {}
    for name in names:
        result = results.get(name, {})
        try:
            parts.update({part: f"{text}\n\n{origin(result)}" for part, text in parts_of(name, result, result).items()})
        except ValueError as error:
            problems[name] = str(error)
    replace_parts(root, parts)
    return problems


def origin(result: Result) -> str:
    build = f" ({build_of(result)})" if build_of(result) else ""
    return f"*{ORIGIN} {release(result)}{build}, {result['time']}, on {result['machine']}.*"


def replace_parts(root: Path, parts: dict[str, str]) -> None:
    def replacement(part: re.Match[str]) -> str:
        return f"<!-- measured: {part[1]} -->\n\n{parts[part[1]]}\n\n<!-- end -->" if part[1] in parts else part[0]

    texts = {page: (root / page).read_text() for page in PAGES}
    expected = {"version", *(part for section in SECTIONS.values() for part in section["text"])}
    if unmatched := expected ^ {name for text in texts.values() for name in PART.findall(text)}:
        raise ValueError(f"{', '.join(sorted(unmatched))}: a part needs a text in sections.toml, and both markers in a page")
    for page, text in texts.items():
        (root / page).write_text(PART.sub(replacement, text))

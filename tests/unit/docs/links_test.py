"""Links between documents lead to a file and a heading, and so do the pages that code, messages and packages cite."""

import os
import re
import unittest
from functools import cache
from pathlib import Path

SOURCE = Path(os.environ.get("CAIRN_SOURCE_DIR") or Path(__file__).parents[3]).resolve()
DOCUMENTS = sorted({*SOURCE.glob("*.md"), *SOURCE.glob("*/README.md"), *SOURCE.glob("bench/*.md"), *SOURCE.glob("docs/**/*.md")})
CITING = ("chunkserver", "common", "deploy", "fs", "master")
# A page's name, perhaps followed by a heading or a bold term in quotes. A message escapes the quotes.
CITATION = re.compile(r'(?<![\w-])([a-z\d][a-z\d-]*\.md)\b(?:, \\?"([^"\\]+)\\?")?')


@cache
def prose(document):
    return re.sub(r"^ *```.*?^ *```", "", document.read_text(), flags=re.M | re.S)


def headings(document):
    return re.findall(r"^#+ (.*)$", prose(document), re.M)


def anchor(heading):
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


def links(document):
    """The file and the anchor of each link within the repository."""
    for path, name in re.findall(r"\]\(([\w./@-]*)(?:#([^)]*))?\)", prose(document)):
        yield (document.parent / path).resolve() if path else document, name


class Links(unittest.TestCase):
    maxDiff = None

    def test_each_link_has_a_target(self):
        broken = [f"{document.relative_to(SOURCE)}: {target.name}#{name}"
                  for document in DOCUMENTS for target, name in links(document)
                  if not target.exists() or name and name not in map(anchor, headings(target))]
        self.assertEqual([], broken)

    def test_each_cited_page_has_the_cited_heading(self):
        broken = []
        for path in (path for top in CITING for path in (SOURCE / top).rglob("*") if path.is_file() and path.suffix != ".pyc"):
            text = re.sub(r"\n *(//|#) ", " ", path.read_text(errors="replace"))
            for page, heading in CITATION.findall(text):
                found = [document for document in DOCUMENTS if document.name == page]
                if not any(re.search(rf"(^#.*|\*\*){re.escape(heading)}", prose(document), re.M) for document in found):
                    broken.append(f"{path.relative_to(SOURCE)}: {page} {heading}")
        self.assertEqual([], broken)

    def test_the_readme_lists_each_page_of_the_manual(self):
        listed = {target for target, _ in links(SOURCE / "README.md")}
        self.assertEqual(set(), set(SOURCE.glob("docs/*.md")) - listed)

    def test_the_index_lists_each_decision(self):
        index = SOURCE / "docs/decisions/README.md"
        missing = set(index.parent.glob("*.md")) - {index} - {target for target, _ in links(index)}
        self.assertEqual(set(), missing, "add a line to docs/decisions/README.md")


if __name__ == "__main__":
    unittest.main()

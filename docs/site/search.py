"""Adds the manual to the search of the site: search.py HTML_FOLDER

Doxygen's search knows only symbols and the titles of pages, and matches only their beginnings. This adds the headings
from each of their words on, the terms of the glossary, and the names in the text, such as settings and metrics.
"""
import collections
import html
import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path

SMALL_WORDS = {"a", "an", "and", "by", "for", "from", "in", "is", "its", "of", "on", "or", "that", "the", "to", "with"}
HEADING = re.compile(r'<h\d><a class="anchor" id="([^"]+)"></a>(.*?)</h\d>', re.S)
PAGES = ("docs/using/*.md", "docs/operating/*.md", "docs/reference/*.md", "docs/glossary.md")


def plain(markup: str) -> str:
    return " ".join(html.unescape(re.sub(r"<[^>]*>", "", markup)).split())


def terms_of(page: str, heading: str, body: str) -> Iterator[str]:
    words = heading.split()
    yield from (" ".join(words[first:]) for first, word in enumerate(words) if word.lower() not in SMALL_WORDS)
    for code in re.findall(r"<code>(.*?)</code>", body, re.S):
        yield from re.findall(r"\b[A-Za-z]\w*_\w+|\bLibraft\w+|(?<=raftctl )[a-z][a-z-]+", plain(code))
    if page == "glossary":
        for cell in re.findall(r"<tr[^>]*>\s*<td[^>]*>(.*?)</td>", body, re.S):
            yield from plain(cell).split(", ")


def read_manual(site: Path) -> dict[str, dict[str, str]]:
    """Returns, for each term, the URLs and the names of the sections that have it."""
    places: dict[str, dict[str, str]] = collections.defaultdict(dict)
    for page in (file.stem for pattern in PAGES for file in sorted(Path().glob(pattern))):
        text = (site / f"{page}.html").read_text(encoding="utf-8")
        title = plain(re.findall(r'<div class="title">(.*?)</div>', text, re.S)[0])
        parts = ["", title, *HEADING.split(text)]
        for anchor, heading, body in zip(parts[::3], map(plain, parts[1::3]), parts[2::3]):
            url, name = (f"{page}.html#{anchor}", f"{title}: {heading}") if anchor else (f"{page}.html", title)
            for term in terms_of(page, heading, body):
                places[term][url] = name
    return places


def entry(number: int, term: str, places: dict[str, str]) -> str:
    """Returns an element of Doxygen's `searchData`. Its id is the term in the encoding of search.js."""
    key = re.sub(r"[^a-z0-9]", lambda match: f"_{ord(match[0]):02x}", term.lower())
    links = [[f"../{url}", 1, html.escape(name)] for url, name in places.items()]
    return json.dumps([f"{key}_{number}", [html.escape(term), *links]])


def main() -> None:
    site = Path(sys.argv[1])
    # Doxygen has a file for each first character that occurs, and numbers the files in this order.
    initials = re.findall(r'\b0: "(.*)"', (site / "search/searchdata.js").read_text(encoding="utf-8"))[0]
    manual = sorted(read_manual(site).items())
    for index, initial in enumerate(initials):
        file = site / f"search/all_{index:x}.js"
        symbols = file.read_text(encoding="utf-8")
        first = symbols.count("\n")  # above the numbers of the symbols
        entries = "".join(f"  {entry(number, term, places)},\n" for number, (term, places) in enumerate(manual, first)
                          if term.lower().startswith(initial))
        file.write_text(symbols.replace("[\n", f"[\n{entries}", 1), encoding="utf-8")
    print(f"The search knows {len(manual)} terms of the manual.")


main()

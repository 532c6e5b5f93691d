"""Prepares a guide for Doxygen, which calls this with the path of the file and reads the result from the output.

The guides are written for GitHub. This gives each page and each heading an id, and turns links between files into links
between pages. Pictures and links to other files of the repository lead to copies in the folder `source` of the site,
which links.py makes. Links to folders become plain text.
"""
import collections
import html
import os
import re
import sys


def page_id(path):
    """The id of the page for a file, or None if the file is not part of the site."""
    path = os.path.relpath(os.path.normpath(path))
    if path == "docs/site/start.md":
        return "index"
    if path == "docs/index.md":
        return "contents"
    if path in ("README.md", "CHANGELOG.md", "CONTRIBUTING.md"):
        return path[:-3].lower()
    if path == "docs/decisions/README.md":
        return "decisions"
    # The id leaves out the part of the manual, so a page keeps its URL if it moves to another part.
    name = re.fullmatch(r"docs/(?:using/|operating/|reference/|internals/)?((?:decisions/)?[^/]+)\.md", path)
    if name and os.path.exists(path):
        return re.sub(r"\W", "_", name[1])
    return None


def slug(heading):
    """The id that GitHub gives to a heading."""
    return re.sub(r"[^\w\- ]", "", heading.lower()).strip().replace(" ", "-")


def number_repeated_ids(text):
    """Appends -1, -2 and so on to the id of a heading that has occurred before, as GitHub does."""
    seen = collections.Counter()

    def number(match):
        count = seen[match[1]]
        seen[match[1]] += 1
        return f"{{#{match[1]}-{count}}}" if count else match[0]

    return re.sub(r"\{#([\w-]+)\}$", number, text, flags=re.M)


def convert_link(match, page, folder):
    text, target = match.groups()
    if re.match(r"[a-z]+:|@ref", target):
        return match.group(0)
    file, _, anchor = target.partition("#")
    other = page_id(os.path.join(folder, file)) if file else page
    if other is None:
        path = os.path.relpath(os.path.join(folder, file))
        return f'<a href="source/{path}.txt">{text}</a>' if os.path.isfile(path) else text
    anchor = f"#{other}_{anchor}" if anchor else ""
    return f'<a href="{other}.html{anchor}">{text}</a>'


def convert_picture(match, folder):
    words, path = match.groups()
    words = html.escape(words.replace("\n", " "))
    return f'<img src="source/{os.path.relpath(os.path.join(folder, path))}" alt="{words}"/>'


def convert_emphasis(text):
    """Doxygen leaves the stars if the text between them begins with code, or has a link."""
    def convert(match):
        if match["code"]:
            return match[0]
        tag = "b" if match["stars"] == "**" else "em"
        return f"<{tag}>{match['words']}</{tag}>"

    code = r"(?P<code>`[^`]*`|^    .*)"
    emphasis = r"(?<![\w*])(?P<stars>\*\*?)(?=[^\s*])(?P<words>(?:`[^`]*`|[^*`\n]|\n(?!\n))+)(?P=stars)"
    return re.sub(f"{code}|{emphasis}", convert, text, flags=re.M)


def convert_text(text, page, folder):
    text = convert_emphasis(text)
    text = re.sub(r"!\[([^\[\]]*)\]\(([^()\s]+)\)", lambda m: convert_picture(m, folder), text)
    text = re.sub(r"\[([^\[\]]*)\]\(([^()\s]+|@ref \w+)\)", lambda m: convert_link(m, page, folder), text)
    text = re.sub(r"^(##+ )(.+)$", lambda m: f"{m[1]}{m[2]} {{#{page}_{slug(m[2])}}}", text, flags=re.M)
    if page == "changelog":  # each release has the same headings
        text = number_repeated_ids(text)
    if page == "index":  # Doxygen knows the start page by its name
        return text
    if page == "readme":
        text = re.sub(r"^# .+$", "# Getting started", text, count=1, flags=re.M)
    return re.sub(r"^(# .+)$", lambda m: f"{m[1]} {{#{page}}}\n\n[TOC]", text, count=1, flags=re.M)


def main():
    path = sys.argv[1]
    page = page_id(path)
    with open(path, encoding="utf-8") as file:
        parts = re.split(r"(^ *```.*?^ *```$)", file.read(), flags=re.M | re.S)
    folder = os.path.dirname(path)
    sys.stdout.write("".join(part if "```" in part[:20] else convert_text(part, page, folder) for part in parts))


main()

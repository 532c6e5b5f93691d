"""Completes the links of the site: links.py HTML_FOLDER

The pages contain links to files of the repository, such as source/LICENSE.txt. This copies these files to the site. A
browser shows them as text because of the ending. It writes redirects for the URLs of merged pages. Then it fails if a
link leads nowhere within the site, or if a page shows raw Markdown.
"""
import html
import os
import re
import shutil
import sys
import urllib.parse

MERGED_PAGES = {
    "repair.html": "failures.html",
    "availability.html": "failures.html#failures_impaired-nodes",
    "platforms.html": "packages.html#packages_platforms",
    "rare_failures.html": "failures.html",
    "migrating.html": "comparison.html#comparison_coming-from-nuraft-or-braft",
}
RAW_MARKDOWN = r"\S*(?:\*\*|`|\]\(|\|-{3}|\{#)\S*"


def main():
    site = sys.argv[1]
    for old, new in MERGED_PAGES.items():
        with open(os.path.join(site, old), "w", encoding="utf-8") as file:
            file.write(f'<!DOCTYPE html><meta http-equiv="refresh" content="0; url={new}"><a href="{new}">Moved</a>')

    links = {}  # from each page to its links
    anchors = {}  # from each page to the ids in it
    faults = set()
    for name in os.listdir(site):
        if name.endswith(".html"):
            with open(os.path.join(site, name), encoding="utf-8") as file:
                text = file.read()
            links[name] = set(re.findall(r'(?:href|src|data)="([^"]*)"', text))
            anchors[name] = set(re.findall(r'(?:id|name)="([^"]*)"', text))
            prose = re.sub(r'(?s)<(code|pre|script)\b.*?</\1>|<div class="line">.*?</div>|<[^>]*>', " ", text)
            faults.update(f"{name}: raw Markdown in {words!r}" for words in re.findall(RAW_MARKDOWN, prose))

    for page, targets in links.items():
        for target in targets:
            url = urllib.parse.urlsplit(html.unescape(target))
            if url.scheme or url.netloc:
                continue
            path = urllib.parse.unquote(url.path) or page
            copy = os.path.join(site, path)
            if path.startswith("source/") and not os.path.exists(copy):
                original = path[len("source/") :]
                if not os.path.exists(original):
                    original = original[: -len(".txt")]
                os.makedirs(os.path.dirname(copy), exist_ok=True)
                shutil.copyfile(original, copy)
            if not os.path.exists(copy) or (url.fragment and url.fragment not in anchors.get(path, {url.fragment})):
                faults.add(f"{page}: {target} leads nowhere")
    print("\n".join(sorted(faults)) or f"{sum(map(len, links.values()))} links of {len(links)} pages are alive")
    sys.exit(bool(faults))


main()

"""MkDocs hooks that let the same Markdown work in the repository and on the site.

Pages link to directories and to files outside docs/. The site gets a generated page for each such Markdown, YAML or
JSON file, and an index for each directory of them. Links to source code point to REPO_URL, or become plain text.
"""

import os
import re
import tarfile
from pathlib import Path

from mkdocs.exceptions import PluginError
from mkdocs.structure.files import File, InclusionLevel
from mkdocs.utils import get_relative_url

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
MERMAID = "assets/mermaid.min.js"
PUBLISHED = {".md", ".yaml", ".json"}
# Search results from these directories would push the guides down.
NOT_SEARCHED = ("adr/", "repository/internal/", "repository/test/")
# These have many short headings, each of which would outrank a guide.
SEARCHED_LAST = ("reference/", "repository/", "architecture.md", "benchmarks.md")
NUMBERED_ITEM = re.compile(r"^\d\. .*(\n+   .*)*", re.M)
ALERT = re.compile(r"^> \[!(?P<kind>[A-Z]+)\]\n(?P<body>(>.*\n)+)", re.M)
TRANSCRIPT = re.compile(r"```console(?=\n *\$ )")
# The first two alternatives skip code.
LINK = re.compile(r"```.*?```|`[^`\n]+`|\[(?P<text>[^\[\]]+)\]\((?P<path>[^)#:\s]+)(?P<anchor>#[^)]*)?\)", re.S)


def site_path(source):
    """Returns the path of a repository file or directory within the site, or None for source code."""
    inside = source.is_relative_to(DOCS)
    name = str(source.relative_to(DOCS)) if inside else "repository/" + str(source.relative_to(ROOT)).lstrip(".")
    if source.is_dir():
        return name + "/index.md" if all(entry.suffix in PUBLISHED for entry in source.iterdir()) else None
    if inside or source.suffix == ".md":
        return name
    return name + ".md" if source.suffix in PUBLISHED else None


def title(source):
    return source.read_text().partition("\n")[0].lstrip("# ") if source.suffix == ".md" else source.name


def markdown(source):
    if source.suffix == ".md":
        return source.read_text()
    header = f"---\nsearch: {{exclude: true}}\n---\n# {source.relative_to(ROOT)}\n\n"
    if source.is_dir():
        return header + "".join(f"* [{title(f)}]({source.name}/{f.name})\n" for f in sorted(source.iterdir()))
    return f"{header}```{source.suffix[1:]}\n{source.read_text()}```\n"


def on_files(files, config):
    pending = [(DOCS / page.src_uri, page) for page in files.documentation_pages()]

    def rewrite(link, source, page):
        if not link["path"]:
            return link[0]
        target = (source.parent / link["path"]).resolve()
        if not target.exists():
            raise PluginError(f"{source.relative_to(ROOT)} links to {link['path']}, which does not exist")
        path = site_path(target)
        if path is None:
            url = f"{config.repo_url}/tree/HEAD/{target.relative_to(ROOT)}"
            return f"[{link['text']}]({url})" if config.repo_url else link["text"]
        if path not in files.src_uris:
            generated = File.generated(config, path, content="", inclusion=InclusionLevel.NOT_IN_NAV)
            files.append(generated)
            pending.append((target, generated))
        return f"[{link['text']}]({get_relative_url(path, page.src_uri)}{link['anchor'] or ''})"

    while pending:
        source, page = pending.pop()
        page.content_string = LINK.sub(lambda link: rewrite(link, source, page), markdown(source))

    with tarfile.open(os.environ["MERMAID_PACKAGE"]) as package:
        files.append(File.generated(config, MERMAID, content=package.extractfile("package/dist/mermaid.min.js").read()))
    return files


def admonition(alert):
    """Returns a GitHub alert, such as "> [!WARNING]", in the syntax of Python-Markdown."""
    return f"!!! {alert['kind'].lower()}\n" + re.sub(r"(?m)^> ?", "    ", alert["body"])


def on_page_markdown(text, page, **_):
    if page.file.src_uri.startswith(NOT_SEARCHED):
        page.meta["search"] = {"exclude": True}
    elif page.file.src_uri.startswith(SEARCHED_LAST):
        page.meta.setdefault("search", {"boost": 0.5})

    # Unlike GitHub, Python-Markdown needs four spaces within a list item, and blank lines around lists and long items.
    text = NUMBERED_ITEM.sub(lambda item: item[0].replace("\n   ", "\n    ") + "\n\n", text)
    text = ALERT.sub(admonition, text)
    # A block that starts with a prompt also has output, which must not be highlighted as shell code.
    text = TRANSCRIPT.sub("```shell-session", text)
    return text.replace(":_\n- ", ":_\n\n- ")


def on_page_content(html, page, **_):
    # The theme loads Mermaid from a CDN unless the page has already loaded it.
    if 'class="mermaid"' in html:
        html += f'<script src="{get_relative_url(MERMAID, page.url)}"></script>'
    return html


def on_post_build(config):
    # The theme has no setting that changes a query. Unpacking fails the build if a new version moves the worker.
    (worker,) = Path(config.site_dir).glob("assets/javascripts/workers/search.*.min.js")
    script = (ROOT / "tools/mkdocs/search.js").read_text()
    worker.write_text(script + worker.read_text().removeprefix(script))

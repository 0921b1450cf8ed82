"""MkDocs hooks that build the site from pages that are written for a repository browser.

They add the project's README as the home page, a command reference from the help of the binary, the example reports
that the binary writes, and a page for each source file or directory that a page links to. The navigation follows
docs/README.md.
"""

import html
import os
import posixpath
import re
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

from mkdocs.exceptions import PluginError
from mkdocs.structure.files import File

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
BINARY = Path(os.environ.get("DOCS_BINARY", ROOT / "bin/highwater")).absolute()

HOME, CONTENTS, COMMANDS = "index.md", "README.md", "operating/commands.md"
SETTINGS = "reference/configuration.md"
REPORTS = ("testing/sweeps.md", "testing/your-cluster.md")

# Matches a fenced code block, which is left alone, or else the path and the anchor of a relative link.
LINK = re.compile(r"^```.*?^```$|\]\((?!\w+:)([^)#\s]+)(#[^)\s]*)?\)", re.M | re.S)
# Matches a command that writes a report, and the comment after it, which stands for a link to that report.
REPORT = re.compile(r"^(```sh\nhighwater (.* --html (\S+))\n```\n\n)<!-- The site runs this .*: (.*) -->$", re.M)
FLAG = re.compile(r"^ +((?:-\w, )?--\S+(?: \S+)?) {2,}(.*)$")


def on_files(files, config):
    def add(uri, text):
        files.append(File.generated(config, uri, content=text))

    files.get_file_from_path(CONTENTS).dest_uri = "contents.html"
    add(HOME, (ROOT / "README.md").read_text())

    sources = []
    for page in files.documentation_pages():
        page.content_string = resolve_links(page, sources)
    added = set()
    for path in sources:  # The list grows with the entries of each directory.
        if path not in added:
            added.add(path)
            add(site_uri(path), source_page(path, sources))

    for uri in REPORTS:
        add_reports(files.get_file_from_path(uri), add)

    index = files.get_file_from_path(COMMANDS)
    rows, commands = ["", "## Commands", "", "| Command | Purpose |", "|---|---|"], []
    for name, purpose in subcommands(help_text([])):
        uri = f"commands/{name}.md"
        add(uri, command_section([name], purpose))
        commands.append({name: uri})
        rows.append(f"| [`{name}`](../{uri}) | {escape(purpose)} |")
    index.content_string += "\n".join(rows) + "\n"

    config.nav = navigation(files, commands)
    return files


def on_page_markdown(markdown, page, config, files):
    # The guides rank above the internals, which mention the same terms.
    if page.file.src_uri.startswith("source/"):
        page.meta["search"] = {"exclude": True}
    elif page.file.src_uri.startswith(("internals/", "reference/invariants")) or page.file.src_uri == CONTENTS:
        page.meta["search"] = {"boost": 0.05}
    if page.file.src_uri == SETTINGS:
        return re.sub(r"^\| Key .*\| Description \|\n(\|.*\n?)+", key_sections, markdown, flags=re.M)
    return markdown


def add_reports(page, add):
    """Runs the marked commands of page, calls add with each report that they write, and links to it from page."""

    def run(match):
        block, arguments, name, label = match.groups()
        with tempfile.TemporaryDirectory() as directory:
            shutil.copytree(DOCS / "examples/reports", directory, dirs_exist_ok=True)
            result = subprocess.run([BINARY, *shlex.split(arguments)], cwd=directory, capture_output=True, text=True)
            if result.returncode not in (0, 10):  # The example cluster misses its expectations on purpose.
                raise PluginError(f"highwater {arguments}: exit code {result.returncode}\n{result.stderr}")
            add(f"testing/reports/{name}", Path(directory, name).read_text())
        return f"{block}[{label}](reports/{name}){{ .md-button .md-button--primary }}"

    page.content_string, count = REPORT.subn(run, page.content_string)
    if count != page.content_string.count(" --html ") or count == 0:
        raise PluginError(f"{page.src_uri}: each command with --html needs the comment that stands for its link")


def key_sections(table):
    """Returns a section for each row of a matched table of config keys. Unlike a row, it fits and has an anchor."""
    titles, _, *rows = ([cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]] for line in table[0].splitlines())
    sections = []
    for key, *values, description in rows:
        facts = " · ".join(f"*{title}:* {value}" for title, value in zip(titles[1:], values) if value)
        sections.append(f"### {key}\n\n{description}\n\n{facts}\n\n")
    return "".join(sections)


def resolve_links(page, sources):
    """Returns the text of page with links that work in the site, and appends the linked source paths to sources.

    A link to a missing file stays as it is, so that MkDocs reports it.
    """
    directory = ROOT if page.src_uri == HOME else (DOCS / page.src_uri).parent

    def replace(match):
        if not match[1]:
            return match[0]
        path = (directory / match[1]).resolve()
        if (path / "README.md").exists():
            path /= "README.md"
        if not path.exists():
            return match[0]
        uri = site_uri(path)
        if uri.startswith("source/"):
            sources.append(path)
        return f"]({relative(uri, page.src_uri)}{match[2] or ''})"

    return LINK.sub(replace, page.content_string)


def site_uri(path):
    """Returns the page or image that shows a path of the repository."""
    if path == ROOT / "README.md":
        return HOME
    if path.is_relative_to(DOCS) and path.suffix in (".md", ".png", ".svg"):
        return path.relative_to(DOCS).as_posix()
    return f"source/{path.relative_to(ROOT).as_posix()}.md"


def relative(uri, page_uri):
    return posixpath.relpath(uri, posixpath.dirname(page_uri) or ".")


def source_page(path, sources):
    """Returns a page with the text of a file, or with the entries of a directory, which it appends to sources."""
    title = f"# {escape(path.relative_to(ROOT).as_posix())}\n\n"
    if path.is_file():
        return f"{title}``````{path.suffix[1:]}\n{path.read_text(errors='replace')}\n``````\n"
    entries = sorted(entry for entry in path.iterdir() if not entry.name.startswith("."))
    sources.extend(entry for entry in entries if site_uri(entry).startswith("source/"))
    return title + "".join(f"- [`{e.name}`]({relative(site_uri(e), site_uri(path))})\n" for e in entries)


def navigation(files, commands):
    """Returns a tab for each section of docs/README.md, with the pages that the section links to.

    A list item that starts with a label and a colon becomes a group. Any other page follows the last listed page of
    its directory, or of the nearest one above. The other pages of a directory with a README are grouped with it.
    """
    tabs, listed = {}, {}
    for section in files.get_file_from_path(CONTENTS).content_string.split("\n## ")[1:]:
        title, *items = section.split("\n- ")
        tab = tabs[title.partition("\n")[0]] = []
        for item in items:
            group = tab
            if heading := re.match(r"([^[:]+): ", item):
                group = []
                tab.append({heading[1]: group})
            for label, uri in re.findall(r"\[([^]]+)\]\(([^)#]+\.md)\)", item):
                group.append({label: uri})
                listed[uri] = (group, group[-1])

    for uri in sorted(page.src_uri for page in files.documentation_pages()):
        if uri in listed or uri in (HOME, CONTENTS) or uri.startswith(("source/", "commands/")):
            continue
        directory = posixpath.dirname(uri)
        readme = f"{directory}/README.md"
        if readme in listed:
            _, entry = listed[readme]
            (label,) = entry
            if entry[label] == readme:
                entry[label] = [readme]
            entry[label].append(uri)
            continue
        while not any(other.startswith(directory) for other in listed):
            directory = posixpath.dirname(directory)
        group, _ = [place for other, place in listed.items() if other.startswith(directory)][-1]
        group.append(uri)

    _, entry = listed[COMMANDS]
    (label,) = entry
    entry[label] = [COMMANDS, *commands]
    first, _ = listed[HOME]
    first.append({"All pages": CONTENTS})
    return [{title: tab} for title, tab in tabs.items()]


def help_text(words):
    return subprocess.run([BINARY, *words, "--help"], check=True, stdout=subprocess.PIPE, text=True).stdout


def help_sections(text):
    """Returns the description of a command, and the other parts of its help by their titles."""
    description, rest = text.split("\nUsage:\n")
    rest = re.sub(r'\nUse ".*" for more information.*\n', "", rest)
    parts = re.split(r"^([A-Z][\w ]*):\n", "Usage:\n" + rest, flags=re.M)
    return description.strip(), {title: body.rstrip() for title, body in zip(parts[1::2], parts[2::2])}


def subcommands(text):
    """Returns the name and the purpose of each command that a help text lists."""
    listing = help_sections(text)[1].get("Available Commands", "")
    return [(name, purpose) for name, purpose in re.findall(r"^  (\S+) +(.*)", listing, re.M) if name != "help"]


def command_section(words, purpose):
    """Returns the reference of a command and of all commands below it."""
    text = help_text(words)
    description, sections = help_sections(text)
    blocks = ["#" * len(words) + " highwater " + " ".join(words)]
    if description != purpose:
        blocks.append(f"*{escape(purpose)}*")
    for paragraph in description.split("\n\n"):
        is_laid_out = re.search(r"^\s", paragraph, re.M)
        blocks.append(code("text", paragraph) if is_laid_out else escape(paragraph))
    blocks.append(code("text", sections["Usage"]))
    if "Examples" in sections:
        blocks.append(code("sh", sections["Examples"]))
    blocks.append(flag_table(sections.get("Flags", "") + "\n" + sections.get("Global Flags", "")))
    blocks.extend(command_section([*words, name], short) for name, short in subcommands(text))
    return "\n\n".join(blocks)


def flag_table(text):
    rows = []
    for line in text.splitlines():
        match = FLAG.match(line)
        if match:
            rows.append([match[1], match[2]])
        elif line.strip():
            rows[-1][1] += " " + line.strip()
    lines = [f"| `{flag}` | {escape(meaning)} |" for flag, meaning in rows if not flag.endswith("--help")]
    return "\n".join(["| Flag | Meaning |", "|---|---|", *lines]) if lines else ""


def code(language, text):
    return f"```{language}\n" + re.sub(r"^  ", "", text, flags=re.M) + "\n```"


def escape(text):
    """Returns Markdown that shows text literally."""
    return re.sub(r"[\\`*_\[\]|]", r"\\\g<0>", html.escape(text, quote=False))

"""Opens each page of the built site in Chromium, and fails if something is clipped in a window of 1,280 pixels.

Usage: check.py DIRECTORY [PATTERN...], where a pattern such as 'concepts/*' selects pages.
"""

import fnmatch
import shutil
import sys
from pathlib import Path

from playwright.sync_api import sync_playwright

# The theme's widest layout begins at 1,220 pixels. A scroll bar takes 15 of the window's 1,280.
WIDTH = 1265

# Returns a description of each problem of the open page.
FIND_PROBLEMS = r"""() => {
  const problems = [];
  const report = (what, element) => problems.push(`${what}: ${element.textContent.trim().slice(0, 60)}`);
  const page = document.documentElement;
  if (page.scrollWidth > page.clientWidth) problems.push(`the page is ${page.scrollWidth} pixels wide`);

  for (const element of document.querySelectorAll("pre, code, table, div, nav, ul")) {
    const excess = element.scrollWidth - element.clientWidth;
    const clips = getComputedStyle(element).overflowX !== "visible";
    if (excess > 1 && clips && !element.closest(".md-search, .md-ellipsis")) {
      report(`<${element.localName}> is ${excess} pixels too wide`, element);
    }
  }
  // Long lines of code wrap, which would garble a drawing.
  for (const code of document.querySelectorAll("pre > code")) {
    if (location.pathname.includes("/source/") || !/\+--|-->|<--/.test(code.textContent)) continue;
    const height = code.scrollHeight;
    code.style.whiteSpace = "pre";
    if (code.scrollHeight < height) report("a drawing wraps", code);
  }
  for (const image of document.images) {
    if (image.naturalWidth === 0) problems.push(`the image ${image.getAttribute("src")} does not load`);
  }
  return problems;
}"""


def main(directory, *patterns):
    site = Path(directory).resolve()
    names = sorted(path.relative_to(site).as_posix() for path in site.rglob("*.html"))
    # The error page has absolute links, which work only on a server.
    names = [n for n in names if n != "404.html" and any(fnmatch.fnmatch(n, p) for p in patterns or ["*"])]
    if not names:
        sys.exit(f"{site} has no such pages: run make docs")
    chromium = shutil.which("chromium")
    if not chromium:
        sys.exit("chromium is not on the PATH: install it")

    failed = 0
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium)
        page = browser.new_page(viewport={"width": WIDTH, "height": 800})
        for name in names:
            page.goto((site / name).as_uri())
            problems = page.evaluate(FIND_PROBLEMS)
            failed += bool(problems)
            for problem in problems:
                print(f"{name}: {' '.join(problem.split())}")
    print(f"{failed} of {len(names)} pages have a problem")
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main(*sys.argv[1:])

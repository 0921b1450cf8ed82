# The documentation site, which `make docs` builds. docs/site/hooks.py adds the navigation and the generated pages.
site_name: Highwater
site_description: A replicated, partitioned log that speaks the Kafka protocol
docs_dir: docs
site_dir: out/docs
use_directory_urls: false
hooks: [docs/site/hooks.py]

# Only pages, images and the theme are copied. The hooks turn other files into pages if a page links to them.
exclude_docs: |
  *
  !*.md
  !*.png
  !*.svg
  !/site/style.css
  !/site/search.js
  !/assets/**
  !/testing/reports/*.html
  .*/
  target/
  venv/

not_in_nav: /source/

strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false # The site loads nothing from other hosts.
  icon: {logo: material/waves}
  # With the page's headings in the left column, 120 columns of code fit into a window of 1,280 pixels.
  features:
    [navigation.tabs, navigation.sections, navigation.footer, toc.integrate, content.code.copy, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, primary: custom}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: custom}
extra_css: [site/style.css]
extra_javascript: [site/search.js]

plugins:
  - search: # Paths and assignments are split into words, and config keys are not.
      separator: '[\s\-,:=/()\[\]"]+|\.(?=\s|$)'

# These make the pages render as they do in a repository browser.
markdown_extensions:
  - attr_list # for the buttons that the hooks add
  - mdx_truly_sane_lists
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

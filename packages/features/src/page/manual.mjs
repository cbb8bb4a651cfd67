/**
 * The build step that renders Patina's manual from Markdown to HTML for the dashboard; `bundle.mjs` calls it. Agents
 * serve these pages themselves, so a finding's runbook opens without internet access, and always matches the agent's
 * release.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { Marked } from "marked";
import { gfmHeadingId } from "marked-gfm-heading-id";

/** The folders under `ops/` that are rendered. The pages for Patina's own developers are left out. */
const FOLDERS = ["runbooks", "guide", "guide/use", "guide/operate", "guide/integrate", "guide/reference"];

const asHtml = (address) => address.replace(/\.md(?=#|$)/, ".html");
const escaped = (text) => text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");

export function writeManual(root, dir) {
  const pages = FOLDERS.flatMap((folder) =>
    readdirSync(join(root, "ops", folder)).flatMap((name) => (name.endsWith(".md") ? `${folder}/${name}` : [])),
  );
  for (const page of pages) {
    const markdown = readFileSync(join(root, "ops", page), "utf8");
    const file = join(dir, asHtml(page));
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, documentOf(/^# (.*)/m.exec(markdown)?.[1] ?? page, render(markdown, page, pages)));
  }
}

/** A link to a file that agents do not serve becomes plain text. */
function render(markdown, page, pages) {
  const renderer = {
    link({ href, tokens }) {
      if (/^(https?:|#)/.test(href)) return false; // Use the library's default rendering.
      const text = this.parser.parseInline(tokens);
      const isServed = pages.includes(posix.join(posix.dirname(page), href.split("#")[0]));
      return isServed ? `<a href="${asHtml(href)}">${text}</a>` : text;
    },
    image: () => "",
    html: ({ text }) => (text.startsWith("<!--") ? "" : escaped(text)),
  };
  const html = new Marked(gfmHeadingId(), { renderer }).parse(markdown, { async: false });
  // These scroll sideways on a phone, so the keyboard must be able to reach them.
  return html.replaceAll(/<(pre|table)>/g, '<$1 tabindex="0">');
}

function documentOf(title, body) {
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${escaped(title)} · Patina</title>
<link rel="icon" href="/ui/icon.svg">
<link rel="stylesheet" href="/ui/frame.css">
<link rel="stylesheet" href="/ui/manual.css">
</head>
<body>
<header><a class="brand" href="/ui/"><img src="/ui/icon.svg" alt="">Patina</a><a href="/ui/manual/guide/README.html">Manual</a></header>
<main>${body}</main>
</body>
</html>
`;
}

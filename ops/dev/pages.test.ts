/** Everything that the documentation refers to exists, and the package has every page that a user is sent to. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { isInstalled, needs } from "@patina/base/testing";
import { packageFiles } from "@patina/testkit";
import { describe, expect, test } from "vitest";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const FILES = isInstalled("git")
  ? execFileSync("git", ["ls-files"], { cwd: ROOT, encoding: "utf8" }).trim().split("\n")
  : [];
const NAMES = new Set(FILES.map((file) => path.basename(file)));
const PAGES = FILES.filter((file) => file.endsWith(".md"));
const { scripts } = JSON.parse(readFileSync(path.join(ROOT, "package.json"), "utf8")) as {
  scripts: Record<string, string>;
};

const read = (file: string): string => readFileSync(path.join(ROOT, file), "utf8");

/** The targets of a page's links, from the repository's root and with their anchors. */
function linksOf(page: string, text: string): string[] {
  return [...text.matchAll(/\]\((?!https?:)([^)\s]+)\)/g)].map(([, to = ""]) =>
    to.startsWith("#") ? page + to : path.join(path.dirname(page), to),
  );
}

/** Anchors are made as on GitHub. */
function exists(target: string): boolean {
  const [file = "", anchor] = target.split("#");
  if (!existsSync(path.join(ROOT, file))) return false;
  if (anchor === undefined) return true;
  const headings =
    read(file)
      .replaceAll(/^ *```[^]*?^ *```/gm, "")
      .match(/(?<=^#+ ).*/gm) ?? [];
  return headings.some(
    (heading) =>
      heading
        .toLowerCase()
        .replaceAll(/[^\w -]/g, "")
        .replaceAll(" ", "-") === anchor,
  );
}

/** The pages that messages, alerts, examples and comments name. */
function namedInSource(): string[] {
  const sources = FILES.filter((file) => !/\.(md|png)$/.test(file) && file !== "ops/dev/pages.test.ts");
  return sources.flatMap((file) => read(file).match(/\bops\/(guide|runbooks)\/[\w/-]+\.md(#[a-z\d-]+)?/g) ?? []);
}

/** The references of a page that do not exist, one sentence each. */
function amiss(page: string, text: string): string[] {
  const spans = [...text.matchAll(/`([^`\n]+)`/g)].map(([, span = ""]) => span);
  const paths = spans.filter((span) => /^(packages|regional|global|ops|infra)\/[\w./-]*$/.test(span));
  const names = spans.filter((span) => /^[\w-]+(\.\w+)*\.(ts|mjs|toml|yaml|sql)$/.test(span));
  const partial = spans.filter(
    (span) => /^[\w-]+\/[\w./-]+\.(ts|mjs|toml|yaml|sql)$/.test(span) && !paths.includes(span),
  );
  const asked = [...text.matchAll(/\bnpm run ([\w-]+)/g)].map(([, script = ""]) => script);
  return [
    ...linksOf(page, text)
      .filter((to) => !exists(to))
      .map((to) => `no ${to} behind a link`),
    ...paths.filter((to) => !existsSync(path.join(ROOT, to))).map((to) => `no ${to}`),
    ...partial.filter((to) => !FILES.some((file) => file.endsWith(`/${to}`))).map((to) => `no file ends with ${to}`),
    ...names.filter((name) => !NAMES.has(name)).map((name) => `no file is called ${name}`),
    ...asked.filter((script) => scripts[script] === undefined).map((script) => `no npm script ${script}`),
  ];
}

describe("documentation refers only to things that exist", needs("git"), () => {
  test.each(PAGES)("%s", (page) => {
    expect(amiss(page, read(page))).toEqual([]);
  });

  test("the pages and headings that the source names", () => {
    const named = namedInSource();
    expect(named).toContain("ops/runbooks/lost-node.md");
    expect(named.filter((target) => !exists(target))).toEqual([]);
  });

  test("the package has those pages, and all that its own pages link to", () => {
    const packed = packageFiles();
    const linked = packed.filter((file) => file.endsWith(".md")).flatMap((page) => linksOf(page, read(page)));
    const isPacked = (target: string): boolean =>
      packed.some((file) => (target.endsWith("/") ? file.startsWith(target) : file === target.split("#")[0]));
    expect([...namedInSource(), ...linked].filter((target) => !isPacked(target))).toEqual([]);
  });

  test.each([
    ["[a page](ops/guide/nowhere.md)", "no ops/guide/nowhere.md behind a link"],
    ["[a heading](#nowhere)", "no README.md#nowhere behind a link"],
    ["in `packages/database/src/nowhere.ts`", "no packages/database/src/nowhere.ts"],
    ["in `replica/nowhere.ts`", "no file ends with replica/nowhere.ts"],
    ["see `nowhere-at-all.ts`", "no file is called nowhere-at-all.ts"],
    ["`npm run nothing`", "no npm script nothing"],
  ])("%s is refused", (text, sentence) => {
    expect(amiss("README.md", text)).toEqual([sentence]);
  });
});

test("the top level has only the agreed files and folders", needs("git"), () => {
  const folders = ["packages", "regional", "global", "ops", "infra"];
  const agreed = new Set([...folders, "package.json", "package-lock.json", "tsconfig.json", "README.md", "LICENSE"]);
  expect(FILES.filter((path) => !path.startsWith(".") && !agreed.has(path.split("/")[0] ?? ""))).toEqual([]);
});

test("no example uses npx, which runs a stranger's package outside a clone", needs("git"), () => {
  const printed = FILES.filter((file) => file.endsWith(".md") || file.startsWith("infra/"));
  const usingNpx = printed.filter((file) => read(file).includes("npx patina "));
  expect(usingNpx).toEqual([]);
});

test.each([
  "guide/integrate/xds.md",
  "guide/operate/keys.md",
  "guide/operate/monitoring.md#findings",
  "guide/operate/regions.md#retiring-a-region",
  "guide/operate/sizing.md",
  "guide/operate/upgrading.md#enforcing-access",
  "guide/reference/errors.md",
  ...["copied-node", "damaged-checkpoint", "lost-bucket", "lost-node", "lost-region"].map((it) => `runbooks/${it}.md`),
])("installed alerts can still link to %s", (target) => {
  expect(exists(`ops/${target}`)).toBe(true);
});

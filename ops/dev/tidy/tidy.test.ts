/** Runs the real linter, with the project's configuration, on examples of each rule. `npm run check` runs it on the source. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { EXCEPTED } from "./durable.ts";
import { type Example, EXAMPLES } from "./examples.ts";

const ROOT = join(import.meta.dirname, "../../..");
const OXLINT = [join(ROOT, "node_modules/oxlint/bin/oxlint"), "-c", "config.mts"];
/** The examples are fragments, so other rules also complain about them. */
const OURS = /^(tidy\(|eslint\(no-restricted-)/;

const TWO_WAY: readonly Example[] = [
  ["packages/api/src/rows/*.ts", `import "../log/a.ts";`],
  ["packages/api/src/log/*.ts", `export * from "../rows/a.ts";`],
];
const ONE_WAY: readonly Example[] = [
  ["packages/view/src/rows/*.ts", `import "../log/a.ts";\nimport "../a.ts";`],
  ["packages/view/src/log/*.test.ts", `import "../rows/a.ts";`],
  ["packages/view/src/*.ts", `import "./rows/a.ts";`],
];

let refused: ReadonlySet<Example>;
beforeAll(() => {
  const dir = mkdtempSync(join(tmpdir(), "patina-tidy-"));
  // The configuration's patterns begin at its own directory.
  writeFileSync(join(dir, "config.mts"), `export { default } from ${JSON.stringify(join(ROOT, ".oxlint.config.ts"))};`);
  const all = [...EXAMPLES.flatMap(({ bad, good }) => [...bad, ...good]), ...TWO_WAY, ...ONE_WAY];
  const files = new Map(all.map((example, place) => [example[0].replace("*", `example-${place}`), example]));
  for (const [path, [, text]] of files) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), text, { flag: "wx" });
  }
  const { stdout } = spawnSync(process.execPath, [...OXLINT, "--format", "json"], { cwd: dir, encoding: "utf8" });
  const { diagnostics } = JSON.parse(stdout) as { diagnostics: { code?: string; filename: string }[] };
  const unparsed = diagnostics.find(({ code }) => code === undefined);
  if (unparsed !== undefined) throw new Error(`${unparsed.filename} has a syntax error`);
  const named = new Set(diagnostics.filter(({ code = "" }) => OURS.test(code)).map(({ filename }) => filename));
  refused = new Set(files.entries().flatMap(([path, example]) => (named.has(path) ? [example] : [])));
  return () => rmSync(dir, { recursive: true });
});

test.for(EXAMPLES)("$sentence", ({ bad, good }) => {
  expect([...bad, ...good].filter((example) => refused.has(example))).toEqual(bad);
});

test("folders of a package do not import each other both ways", () => {
  expect([TWO_WAY, ONE_WAY].map((files) => files.filter((it) => refused.has(it)).length)).toEqual([1, 0]);
});

test("every exception to the durable helpers names a file that exists", () => {
  expect(EXCEPTED.filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
});

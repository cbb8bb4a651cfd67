/**
 * Combines each program with everything it loads into a few files: `bundle/` beside its `dist/`. An agent has 500 modules, and
 * loading them one by one takes half of its start. Nothing is minified, so stack traces stay readable.
 */
import { cpSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));
const PROGRAMS = ["regional", "global", "ops/cli"];
/** Packages that start threads and child processes. Each of those is a separate file, found relative to its starter. */
const WITH_WORKERS = ["packages/daemon/dist"];
/** Modules that are loaded another way in a bundle, and one whose usual form a bundler cannot follow. */
const ALIAS = {
  bindings: join(root, "ops/dev/native/binding.cjs"),
  "jsonc-parser": join(root, "node_modules/jsonc-parser/lib/esm/main.js"),
};
const PAGE = "global/bundle/page";
const PAGE_FILES = "packages/page/static";
const SQLITE = "better_sqlite3.node";
/** For the Node that runs now. `npm run release` adds those for others. */
const NATIVE = `native/${process.platform}-${process.arch}-${process.versions.modules}/${SQLITE}`;

/** True if a package was built, or other packages were installed, since the last bundle. */
export function isStale() {
  const bundledMs = Math.min(
    ...[NATIVE, `${PAGE}/land.svg`, ...PROGRAMS.map((program) => `${program}/bundle/main.js`)].map(changedMs),
  );
  const built = ["packages", "ops"].flatMap((dir) => readdirSync(join(root, dir)).map((name) => `${dir}/${name}`));
  const sources = [...built, "regional", "global"].map((path) => `${path}/dist/.tsbuildinfo`);
  const ofPage = readdirSync(join(root, PAGE_FILES)).map((name) => `${PAGE_FILES}/${name}`);
  return ["ops/dev/bundle.mjs", ...ofPage, "node_modules/.package-lock.json", ...sources].some(
    (path) => changedMs(path) > bundledMs,
  );
}

async function bundle() {
  const { rolldown } = await import("rolldown"); // Loaded on demand, since `isStale` runs before everything is installed.
  const sqlite = dirname(createRequire(import.meta.url).resolve("better-sqlite3/package.json"));
  cpSync(join(sqlite, "build/Release", SQLITE), join(root, NATIVE));
  const workers = Object.assign({}, ...WITH_WORKERS.map(workersOf));
  for (const program of PROGRAMS) {
    const input = { main: join(root, program, "dist/main.js"), ...workers };
    const build = await rolldown({ input, platform: "node", resolve: { alias: ALIAS }, logLevel: "warn" });
    const dir = join(root, program, "bundle");
    rmSync(dir, { recursive: true, force: true });
    await build.write({ dir, format: "esm" });
    await build.close();
  }
  const { bundlePage } = await import("../../packages/page/bundle.mjs");
  await bundlePage(rolldown, join(root, PAGE));
}

/** The workers that the files of a directory start as `new URL("./NAME.js", import.meta.url)`. The bundle has each at NAME. */
function workersOf(dir) {
  const files = readdirSync(join(root, dir), { recursive: true }).filter((file) => file.endsWith(".js"));
  return Object.fromEntries(
    files.flatMap((file) => {
      const path = join(root, dir, file);
      const names = readFileSync(path, "utf8").matchAll(/new URL\("\.\/(.+?)\.js", import\.meta\.url\)/g);
      return [...names].map(([, name]) => [name, join(dirname(path), `${name}.js`)]);
    }),
  );
}

/** When a file was last written; 0 for a missing file. */
function changedMs(path) {
  return statSync(join(root, path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await bundle();

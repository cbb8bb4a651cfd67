/**
 * Combines each program's source with everything it loads into a few files in `bundle/`. An agent has 500 modules, and loading
 * them one by one takes half of its start. No types are checked, and nothing is minified, so stack traces stay readable.
 */
import { existsSync, readdirSync, realpathSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { root } from "./step.mjs";

/** The entry of each workspace that has a bundle. */
const ENTRIES = { regional: "main", global: "main", "ops/cli": "main", "packages/client": "index" };
/** A bundler cannot follow the usual form of this module. */
const ALIAS = { "jsonc-parser": join(root, "node_modules/jsonc-parser/lib/esm/main.js") };
/** Importing one of Patina's modules has no effect, so a command or thread loads only the part of a package that it uses. */
const TREESHAKE = { moduleSideEffects: [{ test: /\.ts$/, sideEffects: false }] };
/** Has the time at which the last complete bundling began. */
const STAMP = join(root, "node_modules/.patina-bundled");

/** True if a source file was changed, added or removed, or packages were installed, since the last bundling. */
export function isStale() {
  const isMissing = Object.entries(ENTRIES).some(([dir, name]) => !existsSync(join(root, dir, `bundle/${name}.js`)));
  const bundledMs = changedMs(STAMP);
  const inputs = [fileURLToPath(import.meta.url), join(root, "node_modules/.package-lock.json"), ...sourcePaths()];
  return isMissing || inputs.some((path) => changedMs(path) > bundledMs);
}

async function bundle() {
  const { build } = await import("rolldown"); // Loaded on demand, since this file is imported before the install.
  const began = new Date();
  rmSync(STAMP, { force: true });
  const shared = { tsconfig: false, logLevel: "warn", resolve: { alias: ALIAS }, treeshake: TREESHAKE };
  for (const [workspace, name] of Object.entries(ENTRIES)) {
    const dir = join(root, workspace, "bundle");
    rmSync(dir, { recursive: true, force: true });
    await build({
      ...shared,
      input: { [name]: join(root, workspace, `src/${name}.ts`) },
      platform: "node",
      plugins: [fromSource(), withWorkers()],
      output: { dir, format: "esm" },
    });
  }
  // A folder with further files to build, such as the web page, brings its own script.
  for (const script of [join(root, "packages/page/bundle.mjs")]) {
    const { bundleFiles } = await import(pathToFileURL(script).href);
    await bundleFiles(root, async (options) => build({ ...shared, plugins: [fromSource()], ...options }));
  }
  writeFileSync(STAMP, "");
  utimesSync(STAMP, began, began);
}

/** Resolves Patina's packages to their source, where their manifests name compiled files. */
function fromSource() {
  const handler = (name) => {
    const compiled = fileURLToPath(import.meta.resolve(name));
    return realpathSync(compiled.replace(/^(.*)\/dist\/(.*)\.js$/, "$1/src/$2.ts"));
  };
  return { name: "from-source", resolveId: { filter: { id: /^@patina\// }, handler } };
}

/** Threads and child processes are started by `new URL("./NAME.worker.js", import.meta.url)`, so the bundle has each at that name. */
function withWorkers() {
  const sources = new Map();
  function handler(code, starter) {
    for (const [, name] of code.matchAll(/new URL\(\s*"\.\/([^"]+\.worker)\.js",\s*import\.meta\.url/g)) {
      const id = join(dirname(starter), `${name}.ts`);
      if (sources.get(name) === id) continue;
      if (sources.has(name)) this.error(`${id} and ${sources.get(name)} have the same name: rename one`);
      sources.set(name, id);
      this.emitFile({ type: "chunk", id, fileName: `${name}.js` });
    }
  }
  return { name: "with-workers", transform: { filter: { id: /\.ts$/, code: ".worker.js" }, handler } };
}

/** Files and directories that may end up in a bundle. */
function sourcePaths() {
  const packages = readdirSync(join(root, "packages")).map((name) => `packages/${name}`);
  return [...new Set([...packages, ...Object.keys(ENTRIES)])]
    .map((workspace) => join(root, workspace, "src"))
    .filter((dir) => existsSync(dir))
    .flatMap((dir) => [dir, ...readdirSync(dir, { recursive: true }).map((path) => join(dir, path))])
    .filter((path) => !path.endsWith(".test.ts"));
}

/** 0 for a missing file. */
function changedMs(path) {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await bundle();

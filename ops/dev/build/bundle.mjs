/**
 * Combines each program's source with everything it loads into a few files in `bundle/`. An agent has 500 modules, and loading
 * them one by one takes half of its start. No types are checked, and nothing is minified, so stack traces stay readable.
 */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { describeLibraries } from "./libraries.mjs";
import { root } from "./step.mjs";

/** The entry of each workspace that has a bundle. */
const ENTRIES = { regional: "main", global: "main", "ops/cli": "main", "packages/client": "index" };
const COMMAND_ENTRY = "ops/cli/src/main.ts";
const LIBRARY_ENTRY = "packages/client/src/index.ts";
/** A bundler cannot follow the usual form of this module. */
const ALIAS = { "jsonc-parser": join(root, "node_modules/jsonc-parser/lib/esm/main.js") };
/** Importing one of Patina's modules has no effect, so a command or thread loads only the part of a package that it uses. */
const TREESHAKE = { moduleSideEffects: [{ test: /\.ts$/, sideEffects: false }] };
/**
 * V8 keeps a program's text in memory, with two bytes for every character if a single one is beyond Latin-1. So such characters are
 * escaped, and documentation comments are left out. Names and line breaks stay.
 */
const OUTPUT = {
  comments: { jsdoc: false, annotation: false },
  minify: { compress: false, mangle: false, codegen: { removeWhitespace: false, asciiOnly: true } },
};
/**
 * By default, each set of modules that the same commands share gets its own file, and loading the sixty files of `patina status`
 * takes an eighth of its time. Each of these groups becomes one file, with those of its imports that no earlier group has.
 * @type {import("rolldown").CodeSplittingGroup[]}
 */
const COMMAND_GROUPS = [
  // The entry stays in its own file, which the test kit evaluates once for each command.
  { name: "program", tags: ["$initial"], test: (path) => !path.endsWith(COMMAND_ENTRY) },
  // Nearly every command that contacts a fleet needs what `status` imports.
  { name: "fleet-client", test: /commands\/status\/status\.ts$/ },
  { name: "fleet-dir", test: /hosts\/fleet-dir\.ts$/ },
];
const WORKER_URL = /new URL\(\s*"\.\/([^"]+\.worker)\.ts",\s*import\.meta\.url/g;
const TSC = join(root, "node_modules/typescript/bin/tsc");
/** The web page includes these. */
const MANUAL = ["ops/guide", "ops/runbooks"];
/** Gets the notices and the list of the libraries. */
const LIBRARIES = join(root, "ops/bundle");
/** Has the time at which the last complete bundling began. */
const STAMP = join(root, "node_modules/.patina-bundled");

/** True if a source file was changed, added or removed, or packages were installed, since the last bundling. */
export function isStale() {
  const isMissing = Object.entries(ENTRIES).some(([dir, name]) => !existsSync(join(root, dir, `bundle/${name}.js`)));
  const bundledMs = changedMs(STAMP);
  const scripts = ["bundle.mjs", "libraries.mjs"].map((name) => fileURLToPath(new URL(name, import.meta.url)));
  const inputs = [
    ...scripts,
    join(root, "package.json"),
    join(root, "node_modules/.package-lock.json"),
    ...sourcePaths(),
    ...MANUAL.flatMap((dir) => pathsIn(join(root, dir))),
  ];
  return isMissing || !existsSync(LIBRARIES) || inputs.some((path) => changedMs(path) > bundledMs);
}

async function bundle() {
  const { build } = await import("rolldown"); // Loaded on demand, since this file is imported before the install.
  const began = new Date();
  rmSync(STAMP, { force: true });
  /** @type {import("rolldown").BuildOptions} */
  const shared = {
    tsconfig: false,
    logLevel: "warn",
    resolve: { alias: ALIAS },
    treeshake: TREESHAKE,
  };
  const built = new Map();
  const modules = new Set();
  // Each worker is bundled alone. In a shared build, one worker's code may import another's entry, and so run both programs.
  const filesOf = async (name, source) => {
    if (built.has(source)) return built.get(source);
    const workers = new Map();
    const plugins = [findWorkers(workers), noteModules(modules), source.endsWith(LIBRARY_ENTRY) ? [] : plainHttp()];
    const input = { [name]: source };
    const layout = source.endsWith(COMMAND_ENTRY) ? { ...OUTPUT, codeSplitting: { groups: COMMAND_GROUPS } } : OUTPUT;
    const { output } = await build({ ...shared, input, output: layout, platform: "node", plugins, write: false });
    const ofWorkers = await Promise.all([...workers].map(async (worker) => filesOf(...worker)));
    built.set(source, [...output, ...ofWorkers.flat()]);
    return built.get(source);
  };
  for (const [workspace, name] of Object.entries(ENTRIES)) {
    replaceFiles(join(root, workspace, "bundle"), await filesOf(name, join(root, workspace, `src/${name}.ts`)));
  }
  // The programs run without the client's declarations, and `npm start` installs no compiler.
  if (existsSync(TSC)) declareClient();
  // A folder with further files to build, such as the web page, brings its own script.
  for (const script of sourcePaths().filter((path) => path.endsWith("/bundle.mjs"))) {
    const { bundleFiles } = await import(pathToFileURL(script).href);
    const plugins = [noteModules(modules)];
    const copied = await bundleFiles(root, async (options) => build({ ...shared, plugins, ...options }));
    for (const path of copied) modules.add(path);
  }
  replaceFiles(LIBRARIES, describeLibraries(modules));
  writeFileSync(STAMP, "");
  utimesSync(STAMP, began, began);
}

function declareClient() {
  execFileSync(process.execPath, [TSC, "-p", "packages/client", "--noCheck"], { cwd: root, stdio: "inherit" });
  // The compiler keeps the sources' endings. TypeScript 4 cannot follow those, and would take the client's types as `any`.
  for (const path of pathsIn(join(root, "packages/client/bundle")).filter((it) => it.endsWith(".d.ts")))
    writeFileSync(path, readFileSync(path, "utf8").replaceAll(/"(\.\.?\/[^"]+)\.ts"/g, '"$1.js"'));
}

function noteModules(paths) {
  function generateBundle(_options, files) {
    for (const { moduleIds = [] } of Object.values(files)) for (const id of moduleIds) paths.add(id);
  }
  return { name: "note-modules", generateBundle };
}

/** Threads and child processes are started by `new URL("./NAME.worker.ts", import.meta.url)`. The bundle has each as `NAME.worker.js`. */
function findWorkers(sources) {
  function transform(code, starter) {
    for (const [, name] of code.matchAll(WORKER_URL)) {
      const source = join(dirname(starter), `${name}.ts`);
      if ((sources.get(name) ?? source) !== source) this.error(`${source} and ${sources.get(name)} have the same name`);
      sources.set(name, source);
    }
    return code.replaceAll(WORKER_URL, 'new URL("./$1.js", import.meta.url');
  }
  function generateBundle(_options, files) {
    // A program may import a package without the part that starts a worker.
    const isStarted = (name) => Object.values(files).some(({ code }) => code.includes(`"./${name}.js"`));
    for (const name of sources.keys()) if (!isStarted(name)) sources.delete(name);
  }
  return {
    name: "find-workers",
    transform: { filter: { id: /\.ts$/, code: ".worker.ts" }, handler: transform },
    generateBundle,
  };
}

/**
 * An `import` of `node:http` reads all its exports, and those for WebSockets load Node's `fetch` library. That costs every
 * process and thread time and memory, so the bundles take only the exports that have no getter, from the module's object.
 */
function plainHttp() {
  const id = "\0http";
  const exported = Object.entries(Object.getOwnPropertyDescriptors(process.getBuiltinModule("node:http")));
  const names = exported.flatMap(([name, descriptor]) => ("value" in descriptor ? name : []));
  const code = `const http = process.getBuiltinModule("node:http"); export default http; export const { ${names.join()} } = http;`;
  return {
    name: "plain-http",
    resolveId: {
      filter: { id: /^(node:)?http$/ },
      handler: (_source, _importer, { kind }) => (kind === "import-statement" ? id : null),
    },
    load: { filter: { id: /^\0http$/ }, handler: () => code },
  };
}

function replaceFiles(dir, files) {
  rmSync(dir, { recursive: true, force: true });
  for (const { fileName, code } of files) {
    mkdirSync(dirname(join(dir, fileName)), { recursive: true });
    writeFileSync(join(dir, fileName), code);
  }
}

/** Files and directories that may end up in a bundle. */
function sourcePaths() {
  const packages = readdirSync(join(root, "packages")).map((name) => `packages/${name}`);
  return [...new Set([...packages, ...Object.keys(ENTRIES)])]
    .map((workspace) => join(root, workspace, "src"))
    .flatMap(pathsIn)
    .filter((path) => !path.endsWith(".test.ts"));
}

function pathsIn(dir) {
  return existsSync(dir) ? [dir, ...readdirSync(dir, { recursive: true }).map((path) => join(dir, path))] : [];
}

/** 0 for a missing file. */
function changedMs(path) {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await bundle();

/**
 * Which packages may import which. Packages lie in layers and import only lower ones. Pure packages import only each other, so
 * that a simulation can run the production classes.
 */
import { dirname, join } from "node:path/posix";
import ts from "typescript";
import { type Finding, findInTree, type Import, importsOf, type Rule, type Source } from "./source.ts";

/** From the lowest layer up. */
const LAYERS: readonly (readonly string[])[] = [
  ["base", "client", "sqlite"],
  ["system", "endpoints"],
  ["moves", "health"],
  ["membership", "gossip", "publisher", "placement", "database", "security", "consul-protocol"],
  ["replication", "queries", "view", "contract"],
  ["router", "api", "checkpoint", "telemetry", "data-dir"],
  ["operator", "importer", "view-io"],
  ["backup", "registrar"],
  ["daemon"],
  ["features"],
  ["regional", "global", "restore"],
  ["provisioning"],
  ["ops/testkit", "ops/proofs"],
  ["ops"],
];

/** Permitted imports within a layer, as `from → to`, with the reason. */
const SIDEWAYS: ReadonlyMap<string, string> = new Map([
  ["ops/scenarios → ops/sim", "accidents of membership are played in virtual time"],
  ["ops/manual → ops/cli", "the reference of commands is written from their program"],
]);

const PURE: ReadonlySet<string> = new Set([
  "base",
  "endpoints",
  "view",
  "router",
  "membership",
  "gossip",
  "publisher",
  "moves",
  "health",
  "placement",
  "replication",
]);

/** Modules that tests of a pure package may use as well. */
const TEST_TOOLS = /^(node:|vitest$|fast-check$)/;

export const importsPointDown: Rule = (source) =>
  check(source, ({ module }) => {
    const target = unitNamed(module);
    if (target === undefined || target === source.unit) return undefined;
    const [from, to] = [layerOf(source.unit), layerOf(target)];
    if (to === -1) return `import a package that exists: ${module} is none of the layers in ops/dev/tidy/imports.ts`;
    if (from > to || SIDEWAYS.has(`${source.unit} → ${target}`)) return undefined;
    const way = from === to ? "sideways" : "upwards";
    return `do not import ${way} (${source.unit} → ${target}): move what both need to a lower layer, or pass it in`;
  });

export const pureImportsPure: Rule = (source) => {
  if (!PURE.has(source.unit)) return [];
  return check(source, ({ module }) => {
    if (module.startsWith(".") || (source.isTest && TEST_TOOLS.test(module))) return undefined;
    const target = unitNamed(module);
    if (target !== undefined && PURE.has(target)) return undefined;
    return `declare a port instead of importing ${module}: ${source.unit} is pure and knows only pure packages`;
  });
};

/** Parts of packages that clients, threads and the simulator load alone, to save time. */
const PARTS = new Set([
  "@patina/api/client",
  "@patina/client/transport",
  "@patina/regional/hosts",
  "@patina/security/judge",
  "@patina/security/sealer",
  "@patina/database/threads",
]);

export const packagesAreImportedByName: Rule = (source) =>
  check(source, ({ module }) => {
    const isForTests = source.isTest || ["ops/sim", "ops/testkit", "ops/bench", "ops/scenarios"].includes(source.unit);
    if (isForTests && /^@patina\/[^/]+\/testing$/.test(module)) return undefined; // The testing helpers of a package.
    if (module.startsWith(FEATURE_PREFIX)) return undefined; // The next rule judges these.
    if (/^@patina\/[^/]+\//.test(module) && !PARTS.has(module)) return `import the package by its name, not ${module}`;
    const target = unitNamed(module);
    if (target !== undefined && target === source.unit) return `import the file, not ${module}, inside the package`;
    if (!module.startsWith(".")) return undefined;
    const home = source.unit === "ops/dev" ? "ops/dev/" : source.path.slice(0, source.path.indexOf("/src/") + 5);
    if (!join(dirname(source.path), module).startsWith(home)) return `import the package by its name, not ${module}`;
    if (/(^|\/)index\.js$/.test(module)) return `import the file that defines it, not ${module}`;
    return undefined;
  });

const FEATURE_PREFIX = "@patina/features/";
const FEATURE_LISTS = new Set(["regional/src/features.ts", "global/src/features.ts"]);

export const onlyListsNameFeatures: Rule = (source) =>
  check(source, ({ module }) => {
    const remedy = "a feature must be removable, so move what both need to a package";
    if (module.startsWith(FEATURE_PREFIX)) {
      const mayName = FEATURE_LISTS.has(source.path) || (source.isTest && source.unit.startsWith("ops/"));
      return mayName ? undefined : `only a tier's features.ts imports ${module}: ${remedy}`;
    }
    const target = module.startsWith(".") ? featureOf(join(dirname(source.path), module)) : undefined;
    return target === undefined || target === featureOf(source.path) ? undefined : `do not import ${module}: ${remedy}`;
  });

function featureOf(path: string): string | undefined {
  return /^packages\/features\/src\/([^/]+)\//.exec(path)?.[1];
}

export const sqliteIsLoadedInOnePlace: Rule = (source) =>
  check(source, ({ module }) => {
    if (source.unit === "sqlite" || !module.startsWith("better-sqlite3")) return undefined;
    return `import @patina/sqlite, which chooses a version that runs on this Node, not ${module}`;
  });

function check(source: Source, complain: (imported: Import) => string | undefined): Finding[] {
  return importsOf(source).flatMap((imported) => {
    const say = complain(imported);
    return say === undefined ? [] : [{ line: imported.line, say }];
  });
}

function unitNamed(module: string): string | undefined {
  const name = /^@patina\/([^/]+)/.exec(module)?.[1];
  return ["sim", "cli", "bench", "proofs", "scenarios", "testkit"].includes(name ?? "") ? `ops/${name}` : name;
}

function layerOf(unit: string): number {
  return LAYERS.findIndex((units) => units.includes(unit) || units.includes(unit.split("/", 1)[0] ?? ""));
}

const OPENS_STORES = "packages/backup/src/store/open-store.ts";

/** A second way to a store would go around its guards. */
export const storesOpenInOneFile: Rule = (source) => {
  const isFree =
    source.path === OPENS_STORES || source.unit === "checkpoint" || /\.test\.ts$|\/testing\//.test(source.path);
  if (isFree) return [];
  return findInTree(source, (node) =>
    ts.isImportSpecifier(node) && (node.propertyName ?? node.name).text === "openCheckpointStore"
      ? `open a store with openFleetStore, or with ${OPENS_STORES}`
      : undefined,
  );
};

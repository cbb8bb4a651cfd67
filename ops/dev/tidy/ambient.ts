/**
 * Hidden inputs. Only two files of `system` read the clock and draw random numbers, and only drivers and programs call them:
 * libraries take both as arguments, so a run can be replayed from a seed. The same holds for the environment.
 */
import type { ESTree } from "@oxlint/plugins";
import type { ImportBan } from "./layers.ts";
import type { Rule, Source } from "./source.ts";

const CLOCK = "packages/system/src/clock.ts";
const ENTROPY = "packages/system/src/entropy.ts";
/** Reads the clock to stop after a number of seconds. */
const EXPLORER = "ops/sim/src/explore/main.ts";
/** A library inside a driver's package. */
const LIVE_QUERY_ENGINE = "packages/queries/src/engine/**";
const PAGE = "packages/features/src/page/browser/**";
const READ_SETTINGS = [
  "regional/src/main.ts",
  "global/src/main.ts",
  "ops/sim/src/main.ts",
  "packages/system/src/host-settings.ts",
];
/** These differ from the rest of their packages. */
export const AMBIENT_EXCEPTIONS = [CLOCK, ENTROPY, EXPLORER, LIVE_QUERY_ENGINE, PAGE, ...READ_SETTINGS];

/** Units that may import the clock and real randomness, beside the tools in `ops/`. */
const DRIVERS = new Set([
  "system",
  "data-dir",
  "queries",
  "operator",
  "importer",
  "view-io",
  "backup",
  "restore",
  "registrar",
  "daemon",
  "features",
  "provisioning",
  "regional",
  "global",
]);

const TIME = ["Date.now", "performance.now", "performance.timeOrigin", "process.hrtime", "process.uptime"];
const CHANCE = ["randomUUID", "randomBytes", "randomInt", "randomFill", "randomFillSync", "getRandomValues"];
const TAKE_TIME = `Take the time from ${CLOCK}, or as an argument.`;
const TAKE_CHANCE = `Take it from ${ENTROPY}, or from a seeded Rng.`;

/** An option of `no-restricted-properties`. */
export interface PropertyBan {
  readonly object?: string;
  readonly property: string;
  readonly message: string;
}

/** Each name is `object.property`, or a property of any object. */
export function propertyBans(names: readonly string[], message: string): PropertyBan[] {
  return names.map((name) => {
    const [property = "", object] = name.split(".").toReversed();
    return { ...(object !== undefined && { object }), property, message };
  });
}

export function ambientProperties(source: Source): PropertyBan[] {
  const maySet = source.isTest || isTool(source.unit) || READ_SETTINGS.includes(source.path);
  return [
    ...(mayUse(CLOCK, source) ? [] : propertyBans(TIME, TAKE_TIME)),
    ...(mayUse(ENTROPY, source) ? [] : propertyBans(["Math.random", ...CHANCE], TAKE_CHANCE)),
    ...(maySet ? [] : propertyBans(["process.env", "process.argv"], "Take the setting as an argument.")),
  ];
}

export function ambientImports(source: Source): ImportBan[] {
  const isDriver = (DRIVERS.has(source.unit) && source.path !== LIVE_QUERY_ENGINE) || isTool(source.unit);
  const ofNode = { regex: "^node:crypto$", importNamePattern: `^(${CHANCE.join("|")})$`, message: TAKE_CHANCE };
  const ofSystem = {
    regex: "^@patina/system$",
    importNamePattern: "^(systemNow|monotonicMs|machineNs|new(Bytes|Counter|DbId|Key|NodeId|Seed))$",
    message: "Take it as an argument, as libraries do.",
  };
  return [...(mayUse(ENTROPY, source) ? [] : [ofNode]), ...(isDriver || isFree(source) ? [] : [ofSystem])];
}

/** `new Date(ms)` converts a given time; without arguments it reads the clock. */
export const datesAreGiven: Rule = (file) => {
  if (mayUse(CLOCK, file)) return undefined;
  const report = (node: ESTree.Node): void => file.report(node, TAKE_TIME);
  return { ":matches(NewExpression, CallExpression)[callee.name='Date'][arguments.length=0]": report };
};

function mayUse(owner: string, source: Source): boolean {
  return source.path === owner || isFree(source);
}

/** The simulator keeps the rules of a library, or a seed would not give the same run again. */
function isTool(unit: string): boolean {
  return unit.startsWith("ops/") && unit !== "ops/sim";
}

/** Tests, benchmarks and development tools measure the real world. */
function isFree(source: Source): boolean {
  if (source.unit === "client" || source.path.includes("/browser/")) return true; // They run in programs of others, and in no simulation.
  return source.path === EXPLORER || source.isTest || ["ops/bench", "ops/dev", "ops/testkit"].includes(source.unit);
}

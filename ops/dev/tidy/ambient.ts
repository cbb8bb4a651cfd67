/**
 * Hidden inputs. Only two files of `system` read the clock and draw random numbers, and only drivers and programs call them:
 * libraries take both as arguments, so a run can be replayed from a seed.
 */
import ts from "typescript";
import { findInTree, type Rule, type Source } from "./source.ts";

const CLOCK = "packages/system/src/clock.ts";
const ENTROPY = "packages/system/src/entropy.ts";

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
/** A library inside a driver's package. */
const LIVE_QUERY_ENGINE = "packages/queries/src/engine/";
const READS_CLOCK = /^(systemNow|monotonicMs|machineNs)$/;
const DRAWS = /^new(Bytes|Counter|DbId|Key|NodeId|Seed)$/;

const TIME = new Set(["Date.now", "performance.now", "performance.timeOrigin", "process.hrtime", "process.uptime"]);
const CHANCE = /^(randomUUID|randomBytes|randomInt|randomFill|randomFillSync|getRandomValues)$/;

export const timeComesFromTheClock: Rule = (source) => {
  if (source.path === CLOCK || isFree(source)) return [];
  return findInTree(source, (node) => {
    if (isImportedByLibrary(source, node, READS_CLOCK)) return "take the time as an argument, as libraries do";
    const name = readingOfTime(node);
    return name === undefined ? undefined : `take the time from ${CLOCK} or as an argument, not from ${name}`;
  });
};

export const chanceComesFromEntropy: Rule = (source) => {
  if (source.path === ENTROPY || isFree(source)) return [];
  return findInTree(source, (node) => {
    if (isImportedByLibrary(source, node, DRAWS)) return "take it as an argument, as libraries do";
    const isChance = dotted(node) === "Math.random" || (ts.isIdentifier(node) && CHANCE.test(node.text));
    return isChance ? `take it from ${ENTROPY} or a seeded Rng, not from ${node.getText(source.file)}` : undefined;
  });
};

/** The simulator keeps the rules of a library, or a seed would not give the same run again. */
function isTool(unit: string): boolean {
  return unit.startsWith("ops/") && unit !== "ops/sim";
}

function isImportedByLibrary({ unit, path }: Source, node: ts.Node, name: RegExp): boolean {
  const isDriver = DRIVERS.has(unit) && !path.startsWith(LIVE_QUERY_ENGINE);
  if (isDriver || isTool(unit) || !ts.isImportSpecifier(node)) return false;
  const { moduleSpecifier } = node.parent.parent.parent;
  return name.test(node.name.text) && ts.isStringLiteral(moduleSpecifier) && moduleSpecifier.text === "@patina/system";
}

/** `new Date(ms)` converts a given time; without arguments it reads the clock. */
function readingOfTime(node: ts.Node): string | undefined {
  const name = dotted(node);
  if (name !== undefined && TIME.has(name)) return name;
  const isDate = ts.isNewExpression(node) || ts.isCallExpression(node);
  if (!isDate || !ts.isIdentifier(node.expression) || node.expression.text !== "Date") return undefined;
  return (node.arguments?.length ?? 0) === 0 ? "new Date()" : undefined;
}

function dotted(node: ts.Node): string | undefined {
  if (!ts.isPropertyAccessExpression(node) || !ts.isIdentifier(node.expression)) return undefined;
  return `${node.expression.text}.${node.name.text}`;
}

/** Reads the clock to stop after a number of seconds. */
const EXPLORER = "ops/sim/src/explore/main.ts";

/** Tests, benchmarks and development tools measure the real world. */
function isFree(source: Source): boolean {
  if (source.unit === "client" || source.path.includes("/browser/")) return true; // They run in programs of others, and in no simulation.
  return source.path === EXPLORER || source.isTest || ["ops/bench", "ops/dev", "ops/testkit"].includes(source.unit);
}

/**
 * Which packages may import which. Packages lie in layers and import only lower ones. Pure packages import only each other, so
 * that a simulation can run the production classes.
 */
import pureProject from "../tsconfig.pure.json" with { type: "json" };
import { type Source, sourceAt } from "./source.ts";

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
  ["ops/sim", "ops/cli"],
  ["ops/bench", "ops/dev", "ops/e2e", "ops/manual", "ops/scenarios"],
];
export const UNITS = LAYERS.flat();

const PURE = pureProject.include.map((dir) => sourceAt(dir.replace("../../", "")).unit);
/** These tools use the packages' testing helpers outside of tests. */
const WITH_HELPERS = ["ops/sim", "ops/testkit", "ops/bench", "ops/scenarios"];
const TEST_TOOLS = ["!node:*", "!node:*/**", "!vitest", "!fast-check"];
export const FEATURE_LISTS = ["regional/src/features.ts", "global/src/features.ts"];
export const OPENS_STORES = "packages/backup/src/store/open-store.ts";

/** An entry among the `patterns` of `no-restricted-imports`. */
export interface ImportBan {
  readonly group?: string[];
  readonly regex?: string;
  readonly importNamePattern?: string;
  readonly message: string;
}

export function importBans({ path, unit, isTest }: Source): ImportBan[] {
  const bans: (ImportBan | false)[] = [
    {
      regex: String.raw`^\.(.*/)index\.ts$`,
      message: "Import it from the file that defines it.",
    },
    !isTest && !WITH_HELPERS.includes(unit) && { regex: "^@patina/[^/]+/testing$", message: "It is only for tests." },
    !FEATURE_LISTS.includes(path) &&
      !(isTest && unit.startsWith("ops/")) && {
        regex: "^@patina/features/",
        message: "Only a tier's features.ts names a feature, so that it can be removed.",
      },
    unit !== "sqlite" && { regex: "^better-sqlite3", message: "Import @patina/sqlite instead." },
    path !== OPENS_STORES &&
      !isTest && {
        regex: "^@patina/checkpoint$",
        importNamePattern: "^openCheckpointStore$",
        message: `Use openFleetStore or ${OPENS_STORES}, which have the store's guards.`,
      },
  ];
  return bans.filter((ban) => ban !== false);
}

/** Bans all other packages. Oxlint reads no further pattern after a matching exception, so this one must come last. */
export function layerBan({ unit, isTest }: Source): ImportBan {
  const layer = LAYERS.findIndex((units) => units.includes(unit));
  const lower = LAYERS.slice(0, Math.max(layer, 0)).flat();
  if (!PURE.includes(unit)) {
    const message = "Import only from lower layers (ops/dev/tidy/layers.ts). Move what both need down, or pass it in.";
    return { group: ["@patina/**", ...lower.flatMap(allowed)], message };
  }
  const usable = lower.filter((it) => PURE.includes(it)).flatMap(allowed);
  return {
    group: ["**", "!./**", "!../**", ...usable, ...(isTest ? TEST_TOOLS : [])],
    message: `${unit} is pure, and imports only pure packages of lower layers. Declare a port instead.`,
  };
}

function allowed(unit: string): string[] {
  const name = `@patina/${unit.replace("ops/", "")}`;
  return [`!${name}`, `!${name}/**`];
}

/**
 * Works out what a drain would break, so that `patina workers drain` and `patina region drain` can warn before they
 * act. A drain takes a worker's or a region's machines out of all endpoint lists. An app is "stranded" if that would
 * leave it without a healthy endpoint. Consul DNS names are checked separately, because they cover only one region.
 */
import type { PatinaClient } from "@patina/api/client";
import { appNameProblem, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { CONSUL_DOMAIN, type Endpoint } from "@patina/endpoints";
import { isUnreachable, mapLimited } from "@patina/operator";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { countDownOnTerminal } from "../operations/destructive.js";
import { counted, note, type OutputFormat, print } from "../output.js";

export interface EffectFlags {
  readonly dryRun?: boolean;
  readonly force?: boolean;
  readonly output: OutputFormat;
}

/** The worker to drain, or the whole region if `worker` is absent. */
export interface DrainTarget {
  readonly region: string;
  readonly worker?: string;
}

/**
 * The effect of a drain, as `-o json` prints it. Scripts take an empty list to mean that the drain is harmless, so a
 * list is null instead of empty if some apps could not be checked.
 */
export interface Effect {
  /** The apps that would be stranded. */
  readonly only_here: readonly string[] | null;
  /** The Consul DNS names that would stop resolving. */
  readonly consul_names: readonly string[] | null;
  /** The apps that could not be looked up, and the reason for the first failure. */
  readonly unchecked?: { readonly apps: readonly string[]; readonly checked: number; readonly reason: string };
}

const NAMED_MAX = 20;
/** The placeholder that a worker reports as a missing region when it cannot query a router. */
const ALL_OTHERS = "(all others)";
const ATTEMPTS_PER_APP = 2;
/**
 * After this many consecutive lookups without a response, the remaining apps are skipped, because each would wait for
 * its timeout.
 */
const UNANSWERED_MAX = 100;
/** The app names and tags that can appear in a Consul DNS name. */
const VALID_IN_CONSUL_NAME = { app: /^[\w-]+$/, tag: /^[\w.-]+$/ };

/** Adds `--dry-run` and `--force`. The parameter `force` is the help text for the latter. */
export function withEffect(command: Command, force: string): Command {
  return command
    .option(
      "--dry-run",
      "only show which apps would lose their last endpoint, and which Consul names would stop resolving",
    )
    .option("--force", force);
}

/**
 * Computes the effect of a drain on one app. A name under `service.consul` returns only machines in the client's
 * region, so it can stop resolving even though the app runs elsewhere.
 */
export function effectOnApp(app: string, endpoints: readonly Endpoint[], ...drained: readonly DrainTarget[]) {
  const isDrained = (it: Endpoint): boolean =>
    drained.some(({ region, worker }) => it.region === region && (worker === undefined || it.worker === worker));
  // Only healthy endpoints count. The list can also have machines of an unreachable worker or region, which may be
  // dead.
  const stays = (it: Endpoint): boolean => !isDrained(it) && it.health === "passing";
  const namesOf = (some: readonly Endpoint[]): string[] =>
    some.flatMap(({ tags = [] }) => [
      app,
      ...tags.filter((tag) => VALID_IN_CONSUL_NAME.tag.test(tag)).map((tag) => `${tag.toLowerCase()}.${app}`),
    ]);
  const namesLostIn = (region: string): string[] => {
    const local = VALID_IN_CONSUL_NAME.app.test(app) ? endpoints.filter((it) => it.region === region) : [];
    const staying = new Set(namesOf(local.filter(stays)));
    return namesOf(local.filter(isDrained)).filter((name) => !staying.has(name));
  };
  const regions = new Set(drained.map(({ region }) => region));
  const lostNames = [...new Set([...regions].flatMap(namesLostIn))];
  return {
    isStranded: endpoints.some(isDrained) && !endpoints.some(stays),
    // If the app's own name is lost, so are all its tagged names, which are then not worth listing.
    names: (lostNames.includes(app) ? [app] : lostNames).map((name) => `${name}.service.${CONSUL_DOMAIN}`),
  };
}

/**
 * Looks up each app, and computes the effect of draining all the targets together. `find` returns the agent to query,
 * which is a router or a worker.
 */
export async function effectOf(
  find: () => Promise<PatinaClient>,
  apps: readonly string[],
  ...drained: readonly DrainTarget[]
): Promise<Effect> {
  const names = apps.filter((app) => appNameProblem(app) === undefined);
  // The agent is found on first use, and shared by all lookups.
  let agent: Promise<PatinaClient> | undefined;
  let unansweredInARow = 0;
  let firstFailure = "";
  // Returns undefined if the app could not be checked.
  const endpointsOf = async (app: string): Promise<readonly Endpoint[] | undefined> => {
    for (let attempt = 0; attempt < ATTEMPTS_PER_APP && unansweredInARow < UNANSWERED_MAX; attempt++) {
      try {
        agent ??= find();
        const client = await agent;
        const found = await client.call(API.getPlacement, { path: { app }, query: { everywhere: true } });
        unansweredInARow = 0;
        const { result, endpoints = [], missing } = found;
        // A worker without a router cannot see other regions. That matters only if the app looks stranded without them.
        const mayRunElsewhere =
          missing.some(({ region }) => region === ALL_OTHERS) && effectOnApp(app, endpoints, ...drained).isStranded;
        if (result !== "unknown" && !mayRunElsewhere) return endpoints;
        firstFailure ||= missing.map((it) => `${it.region}: ${it.reason}`).join("; ");
      } catch (thrown) {
        if (!isUnreachable(thrown)) throw thrown;
        unansweredInARow++;
        firstFailure ||= messageOf(thrown);
      }
    }
    return undefined;
  };
  const effects = await mapLimited(names, async (app) => {
    const endpoints = await endpointsOf(app);
    return { app, effect: endpoints && effectOnApp(app, endpoints, ...drained) };
  });
  const unchecked = effects.flatMap(({ app, effect }) => (effect === undefined ? app : [])).sort();
  const nullIfInconclusive = (found: string[]): string[] | null =>
    found.length === 0 && unchecked.length > 0 ? null : found.sort();
  return {
    only_here: nullIfInconclusive(effects.flatMap(({ app, effect }) => (effect?.isStranded === true ? app : []))),
    consul_names: nullIfInconclusive(effects.flatMap(({ effect }) => effect?.names ?? [])),
    ...(unchecked.length > 0 && {
      unchecked: { apps: unchecked, checked: names.length - unchecked.length, reason: firstFailure },
    }),
  };
}

export function printEffect({ output }: EffectFlags, drained: DrainTarget, effect: Effect): void {
  const harmless = `every app of ${drained.worker ?? drained.region} also runs elsewhere`;
  const lines = [...(effect.only_here?.length === 0 ? [harmless] : []), ...lossesOf(drained, effect)];
  print(output, { ...drained, ...effect }, () => `${lines.join("\n")}\n`);
}

/**
 * Prints a warning for each loss. On a terminal, a countdown then gives the operator time to cancel. Scripts continue
 * immediately.
 */
export async function warnOfLosses({ force }: EffectFlags, drained: DrainTarget, effect: Effect): Promise<void> {
  const losses = lossesOf(drained, effect);
  for (const loss of losses) note(`${pc.yellow("warning")} ${loss}`);
  if (losses.length > 0 && force !== true) await countDownOnTerminal("--force");
}

function lossesOf({ region }: DrainTarget, effect: Effect): string[] {
  const { consul_names: names } = effect;
  const consul = (some: readonly string[]): string =>
    `${counted(some.length, "Consul name")} would stop resolving for clients in ${region}: ${listed(some)}. Only APP.query.${CONSUL_DOMAIN} fails over to other regions`;
  return [...strandedTexts(effect), ...(names?.length ? [consul(names)] : [])];
}

/** Describes the stranded and the unchecked apps. Returns an empty list if every app also runs elsewhere. */
export function strandedTexts({ only_here: apps, unchecked }: Effect): string[] {
  const stranded = apps?.length
    ? [`${counted(apps.length, "app")} ${apps.length === 1 ? "runs" : "run"} nowhere else: ${listed(apps)}`]
    : [];
  if (unchecked === undefined) return stranded;
  const share = `${unchecked.apps.length} of ${counted(unchecked.apps.length + unchecked.checked, "app")}`;
  return [
    ...stranded,
    `${share} could not be checked, and may run nowhere else: ${listed(unchecked.apps)} (${unchecked.reason})`,
  ];
}

function listed(names: readonly string[]): string {
  return names.slice(0, NAMED_MAX).join(", ") + (names.length > NAMED_MAX ? ", …" : "");
}

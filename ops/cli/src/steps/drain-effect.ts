/**
 * Works out what a drain would break, so that `patina workers drain` and `patina region drain` can warn before they
 * act. An app is "stranded" if that would leave it without a healthy endpoint. Consul DNS names are checked separately,
 * because they cover only one region. For example, if `web` runs in `iad` and `fra`, draining `iad` does not strand it,
 * but `web.service.consul` stops resolving in `iad`. A local app is judged in each region by itself, so the same
 * drain would strand a local `db` in `iad`.
 */
import type { PatinaClient } from "@patina/api/client";
import { appNameProblem, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { CONSUL_DOMAIN, type Endpoint, type LocalApps } from "@patina/endpoints";
import { isUnreachable, mapLimited } from "@patina/operator";
import type { Command } from "commander";
import { pc } from "../colours.ts";
import { countDownOnTerminal } from "../operations/destructive.ts";
import { targetFleetLine } from "../operations/target-fleet.ts";
import { counted, note, type OutputFormat, print } from "../output.ts";

export interface EffectFlags {
  readonly dryRun?: boolean;
  readonly force?: boolean;
  readonly output: OutputFormat;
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
  /** The local apps that would lose anything, each with the regions in which it would be stranded. */
  readonly local_apps?: readonly { readonly app: string; readonly stranded_in: readonly string[] }[];
  /** The apps that could not be looked up, and the reason for the first failure. */
  readonly unchecked?: { readonly apps: readonly string[]; readonly checked: number; readonly reason: string };
}

const NAMED_MAX = 20;
/** A worker learns of other regions through a router. If it reaches none, it lists this name as a missing region. */
const ALL_OTHERS = "(all others)";
const ATTEMPTS_PER_APP = 2;
/**
 * After this many consecutive lookups without a response, the remaining apps are skipped, because each would wait for
 * its timeout.
 */
const UNANSWERED_MAX = 100;

export function withDryRunAndForce(command: Command, forceHelp: string): Command {
  return command
    .option(
      "--dry-run",
      "only show which apps would lose their last endpoint, and which Consul names would stop resolving",
    )
    .option("--force", forceHelp);
}

interface Sources {
  /** Returns the agent to query, which is a router or a worker. */
  readonly find: () => Promise<PatinaClient>;
  /** The drained regions' own records, which may have patterns that the routers lack. */
  readonly localApps: readonly LocalApps[];
}

/** Looks up each app, and computes the effect of draining all the targets together. */
export async function predictDrainEffect(
  { find, localApps }: Sources,
  apps: readonly string[],
  ...drained: readonly DrainTarget[]
): Promise<Effect> {
  const validApps = apps.filter((app) => appNameProblem(app) === undefined);
  // The agent is found on first use, and shared by concurrent lookups.
  let agent: Promise<PatinaClient> | undefined;
  let unansweredInARow = 0;
  let firstFailure = "";
  const check = async (app: string): Promise<AppEffect | "unchecked"> => {
    for (let attempt = 0; attempt < ATTEMPTS_PER_APP; attempt++) {
      if (unansweredInARow >= UNANSWERED_MAX) break;
      try {
        agent ??= find();
        const client = await agent;
        const isLocalInRegion = localApps.some((it) => it.has(app));
        const { placement, isLocal } = await lookUp(client, app, drained, isLocalInRegion);
        unansweredInARow = 0;
        const { result, endpoints = [], missing } = placement;
        const effect = (isLocal ? effectOnLocalApp : effectOnApp)(app, endpoints, ...drained);
        // A worker without a router cannot see other regions. That matters only if the app looks stranded without them.
        const mayRunElsewhere = missing.some(({ region }) => region === ALL_OTHERS) && effect.isStranded && !isLocal;
        if (result !== "unknown" && !mayRunElsewhere) return effect;
        firstFailure ||= missing.map((it) => `${it.region}: ${it.reason}`).join("; ");
      } catch (thrown) {
        if (!isUnreachable(thrown)) throw thrown;
        unansweredInARow++;
        firstFailure ||= messageOf(thrown);
      }
    }
    return "unchecked";
  };

  const stranded: string[] = [];
  const lostNames: string[] = [];
  const unchecked: string[] = [];
  const local: { app: string; stranded_in: string[] }[] = [];
  await mapLimited(validApps, async (app) => {
    const effect = await check(app);
    if (effect === "unchecked") {
      unchecked.push(app);
      return;
    }
    if (effect.isStranded) stranded.push(app);
    lostNames.push(...effect.names);
    if (effect.strandedIn !== undefined && (effect.isStranded || effect.names.length > 0))
      local.push({ app, stranded_in: effect.strandedIn });
  });
  const ofLocalApps = local.length > 0 && { local_apps: local.sort((a, b) => (a.app < b.app ? -1 : 1)) };
  if (unchecked.length === 0) return { only_here: stranded.sort(), consul_names: lostNames.sort(), ...ofLocalApps };
  return {
    ...ofLocalApps,
    only_here: stranded.length > 0 ? stranded.sort() : null,
    consul_names: lostNames.length > 0 ? lostNames.sort() : null,
    unchecked: { apps: unchecked.sort(), checked: validApps.length - unchecked.length, reason: firstFailure },
  };
}

/** A router returns a local app's endpoints only if the request names their regions. */
async function lookUp(client: PatinaClient, app: string, drained: readonly DrainTarget[], isKnownAsLocal: boolean) {
  const ask = async (only?: { regions: string }) =>
    client.call(API.getPlacement, { path: { app }, query: { everywhere: true, ...only } });
  const placement = isKnownAsLocal ? undefined : await ask();
  if (placement !== undefined && placement.local !== true) return { placement, isLocal: false };
  return { placement: await ask({ regions: regionsOf(drained).join() }), isLocal: true };
}

function regionsOf(drained: readonly DrainTarget[]): string[] {
  return [...new Set(drained.map(({ region }) => region))];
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
  if (losses.length > 0) note(targetFleetLine());
  for (const loss of losses) note(`${pc.yellow("warning")} ${loss}`);
  if (losses.length > 0 && force !== true) await countDownOnTerminal("--force");
}

function lossesOf({ region }: DrainTarget, effect: Effect): string[] {
  const losses = strandedTexts(effect);
  const names = effect.consul_names ?? [];
  if (names.length > 0)
    losses.push(
      `${counted(names.length, "Consul name")} would stop resolving for clients in ${region}: ${listed(names)}. Only APP.query.${CONSUL_DOMAIN} fails over to other regions${effect.local_apps === undefined ? "" : ", and never for a local app"}`,
    );
  return losses;
}

/** Describes the stranded and the unchecked apps. Returns an empty list if every app also runs elsewhere. */
export function strandedTexts({ only_here: allApps, local_apps: local = [], unchecked }: Effect): string[] {
  const apps = allApps?.filter((app) => !local.some((it) => it.app === app));
  const stranded = apps?.length
    ? [`${counted(apps.length, "app")} ${apps.length === 1 ? "runs" : "run"} nowhere else: ${listed(apps)}`]
    : [];
  for (const region of new Set(local.flatMap((it) => it.stranded_in))) {
    const names = local.filter((it) => it.stranded_in.includes(region)).map(({ app }) => app);
    stranded.push(
      `${counted(names.length, "local app")} would have no endpoints for clients in ${region}: ${listed(names)}`,
    );
  }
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

/** The worker to drain, or the whole region if `worker` is absent. */
interface DrainTarget {
  readonly region: string;
  readonly worker?: string;
}

interface AppEffect {
  readonly isStranded: boolean;
  /** The Consul DNS names that would stop resolving. */
  readonly names: string[];
  /** Only for a local app: the regions whose clients would have no endpoints. */
  readonly strandedIn?: string[];
}

/** The app names and tags that can appear in a Consul DNS name. */
const VALID_IN_CONSUL_NAME = { app: /^[\w-]+$/, tag: /^[\w.-]+$/ };

export function effectOnApp(
  app: string,
  endpoints: readonly Endpoint[],
  ...drained: readonly DrainTarget[]
): AppEffect {
  const isDrained = (endpoint: Endpoint): boolean => drained.some((target) => covers(target, endpoint));
  const leaving = endpoints.filter(isDrained);
  // Only healthy endpoints count. The list can also have machines of an unreachable worker or region, which may be
  // dead.
  const staying = endpoints.filter((it) => !isDrained(it) && it.health === "passing");

  const lostNames = new Set<string>();
  for (const region of regionsOf(drained)) {
    const stayingNames = consulNames(app, staying, region);
    for (const name of consulNames(app, leaving, region)) if (!stayingNames.has(name)) lostNames.add(name);
  }
  // If the app's own name is lost, so are all its tagged names, which are then not worth listing.
  const namesToList = lostNames.has(app) ? [app] : [...lostNames];
  return {
    isStranded: leaving.length > 0 && staying.length === 0,
    names: namesToList.map((name) => `${name}.service.${CONSUL_DOMAIN}`),
  };
}

export function effectOnLocalApp(
  app: string,
  endpoints: readonly Endpoint[],
  ...drained: readonly DrainTarget[]
): AppEffect {
  const strandedIn = regionsOf(drained).filter((region) => {
    const inRegion = endpoints.filter((it) => it.region === region);
    return effectOnApp(app, inRegion, ...drained).isStranded;
  });
  return { ...effectOnApp(app, endpoints, ...drained), isStranded: strandedIn.length > 0, strandedIn };
}

function covers({ region, worker }: DrainTarget, endpoint: Endpoint): boolean {
  if (endpoint.region !== region) return false;
  return worker === undefined || endpoint.worker === worker;
}

/** Returns the names that resolve to these endpoints in one region: `APP`, and `TAG.APP` for each tag. */
function consulNames(app: string, endpoints: readonly Endpoint[], region: string): Set<string> {
  const names = new Set<string>();
  if (!VALID_IN_CONSUL_NAME.app.test(app)) return names;
  for (const { tags = [] } of endpoints.filter((it) => it.region === region)) {
    names.add(app);
    for (const tag of tags) if (VALID_IN_CONSUL_NAME.tag.test(tag)) names.add(`${tag.toLowerCase()}.${app}`);
  }
  return names;
}

/** The one rule of both drains: they find out what would lose its last endpoint, and say so before they act. */
import type { PatinaClient } from "@patina/api/client";
import { appNameProblem } from "@patina/base";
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

/** Without a worker, the whole region. */
export interface Drained {
  readonly region: string;
  readonly worker?: string;
}

/** As `-o json` prints it. Null if no router can tell. */
export interface Effect {
  readonly only_here: readonly string[] | null;
  readonly consul_names: readonly string[] | null;
}

const NAMED_MAX = 20;
/** What a name below `consul` can have as its app, and as its tag. */
const IN_NAME = { app: /^[\w-]+$/, tag: /^[\w.-]+$/ };

export function withEffect(command: Command, force: string): Command {
  return command
    .option("--dry-run", "only name the apps that would have no endpoint, and the Consul names that would end")
    .option("--force", force);
}

/** A name below `service.consul` has only the machines of the caller's region, so it ends although the app runs elsewhere. */
export function effectOnApp(app: string, endpoints: readonly Endpoint[], { region, worker }: Drained) {
  const isDrained = (it: Endpoint): boolean => it.region === region && (worker === undefined || it.worker === worker);
  // A machine of a silent worker or a lost region is listed too, and may well be dead.
  const stays = (it: Endpoint): boolean => !isDrained(it) && it.health === "passing";
  const namesOf = (some: readonly Endpoint[]): string[] =>
    some.flatMap(({ tags = [] }) => [
      app,
      ...tags.filter((tag) => IN_NAME.tag.test(tag)).map((tag) => `${tag.toLowerCase()}.${app}`),
    ]);
  const local = IN_NAME.app.test(app) ? endpoints.filter((it) => it.region === region) : [];
  const staying = new Set(namesOf(local.filter(stays)));
  const ending = [...new Set(namesOf(local.filter(isDrained)))].filter((name) => !staying.has(name));
  return {
    isStranded: endpoints.some(isDrained) && !endpoints.some(stays),
    names: (ending.includes(app) ? [app] : ending).map((name) => `${name}.service.${CONSUL_DOMAIN}`),
  };
}

/** `find` gives a router, or a worker, which asks one. */
export async function effectOf(
  find: () => Promise<PatinaClient>,
  apps: readonly string[],
  drained: Drained,
): Promise<Effect> {
  try {
    const agent = await find();
    const effects = await mapLimited(
      apps.filter((app) => appNameProblem(app) === undefined),
      async (app) => {
        const { endpoints = [] } = await agent.call(API.getPlacement, { path: { app }, query: { everywhere: true } });
        return { app, ...effectOnApp(app, endpoints, drained) };
      },
    );
    return {
      only_here: effects.flatMap(({ app, isStranded }) => (isStranded ? app : [])).sort(),
      consul_names: effects.flatMap(({ names }) => names).sort(),
    };
  } catch (thrown) {
    if (isUnreachable(thrown)) return { only_here: null, consul_names: null };
    throw thrown;
  }
}

export function printEffect({ output }: EffectFlags, drained: Drained, effect: Effect): void {
  const harmless = `every app of ${drained.worker ?? drained.region} also runs elsewhere`;
  const lines = [...(effect.only_here?.length === 0 ? [harmless] : []), ...lossesOf(drained, effect)];
  print(output, { ...drained, ...effect }, () => `${lines.join("\n")}\n`);
}

/** A person gets the time to cancel a drain that costs something. A script goes on at once. */
export async function announce({ force }: EffectFlags, drained: Drained, effect: Effect): Promise<void> {
  const losses = lossesOf(drained, effect);
  for (const loss of losses) note(`${pc.yellow("warning")} ${loss}`);
  if (losses.length > 0 && force !== true) await countDownOnTerminal("--force");
}

function lossesOf({ region }: Drained, { only_here: apps, consul_names: names }: Effect): string[] {
  const consul = (some: readonly string[]): string =>
    `${counted(some.length, "Consul name")} would end for callers in ${region}: ${listed(some)}. Only APP.query.${CONSUL_DOMAIN} turns to other regions`;
  return [...(apps?.length === 0 ? [] : [strandedText(apps)]), ...(names?.length ? [consul(names)] : [])];
}

export function strandedText(apps: Effect["only_here"]): string {
  if (apps === null) return "no router answers this caller, so it is unknown which apps run nowhere else";
  return `${counted(apps.length, "app")} ${apps.length === 1 ? "runs" : "run"} nowhere else: ${listed(apps)}`;
}

function listed(names: readonly string[]): string {
  return names.slice(0, NAMED_MAX).join(", ") + (names.length > NAMED_MAX ? ", …" : "");
}

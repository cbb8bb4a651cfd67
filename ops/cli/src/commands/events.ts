/**
 * Implements `patina events`, which prints the audit log: who ran which operation, when and why, and whether it
 * finished. Each cluster records its own events, so the command queries one agent per cluster and merges the results.
 */
import { asAppError, ERRORS, messageOf } from "@patina/base";
import { type Answer, API, EVENTS_PAGE } from "@patina/contract";
import { pendingText, whoText } from "@patina/health";
import { agentsOfCluster, findAgent, type Fleet, GLOBAL_CLUSTER, isDenied, isUnreachable } from "@patina/operator";
import { type Command, InvalidArgumentError } from "commander";
import { pc } from "../colours.ts";
import { type CommonOptions, loadFleetForReading, withCommon } from "../options/options.ts";
import { globalOption } from "../options/region-option.ts";
import { TIME_HELP, parseTimeForApi } from "../options/typed-times.ts";
import { note, print, renderTable } from "../output.ts";
import { pendingRestoreAt } from "../steps/pending-restore.ts";

type Event = Answer<typeof API.listEvents>["events"][number] & { readonly cluster: string };

interface Flags extends CommonOptions {
  readonly region?: string;
  readonly since?: string;
  readonly action?: string;
  readonly limit: number;
}

const SHOWN = 50;
const HELP = `
Actions:
  Restores      restore, rollback, rebuild, readmit, recover
  Rows          undo, import, replay, dismiss, discard, rewrite, claim, delete, abandon, release
  Schemas       schema, drop
  Traffic       drain, resume, shutdown, boot, switch, local-apps
  Hosts         remove, evict, adopt, auto-remove, upgrade
  Regions       transfer, split, forget, retire, withdraw
  Credentials   issue, extend, revoke, enrol, rotate
  Stores        prune, rotate-key, move-store

A caller's repeated rewrites, claims or deletions at one agent share an event for a minute, or for ten minutes if they
come from one command.`;

export function addEvents(program: Command): void {
  withCommon(program.command("events"))
    .option("--region <region>", "show only this region's events (default: all regions and the global tier)")
    .addOption(globalOption())
    .option("--since <time>", `show events since ${TIME_HELP}`, parseTimeForApi)
    .option("--action <action>", "show only this action, such as rollback, drain, revoke or delete")
    .option("--limit <count>", "the maximum number of events to show", limitUpTo(EVENTS_PAGE.max), SHOWN)
    .addHelpText("after", HELP)
    .action(events);
}

export function limitUpTo(max: number): (text: string) => number {
  return (text) => {
    if (/^[1-9]\d*$/.test(text) && Number(text) <= max) return Number(text);
    throw new InvalidArgumentError(`It must be a number from 1 to ${max}.`);
  };
}

async function events(flags: Flags): Promise<void> {
  const fleet = await loadFleetForReading(flags);
  const allClusters = [...Object.keys(fleet.regions), ...(fleet.global.length === 0 ? [] : [GLOBAL_CLUSTER])];
  const lists = (flags.region === undefined ? allClusters : [flags.region]).map(async (cluster) =>
    eventsOf(fleet, cluster, flags).catch((thrown: unknown) => {
      if (!isUnreachable(thrown) && !isDenied(asAppError(thrown))) throw thrown;
      note(`missing ${cluster}: ${messageOf(thrown)}`);
      process.exitCode = ERRORS[asAppError(thrown).code].exit;
      return [];
    }),
  );
  const found = (await Promise.all(lists)).flat().sort((a, b) => b.at.localeCompare(a.at));
  const shown = found.slice(0, flags.limit);
  print(flags.output, shown, () => renderTable(["when", "cluster", "what", "outcome", "who", "why"], shown.map(rowOf)));
  if (flags.output === "table" && flags.action === undefined)
    note(pc.dim("`patina timeline` also shows outages and changed apps."));
}

async function eventsOf(fleet: Fleet, cluster: string, { since, action, limit }: Flags): Promise<Event[]> {
  const client = await findAgent(agentsOfCluster(fleet, cluster), cluster);
  const [answer, pending] = await Promise.all([
    client.call(API.listEvents, { query: { since, action, limit } }),
    pendingRestoreAt(client.url),
  ]);
  if (pending !== undefined) note(`${pc.yellow("pending")} ${pendingText(cluster, pending)}`);
  return answer.events.map((event) => ({ cluster, ...event }));
}

function rowOf({ at, cluster, action, subject, detail, outcome, by, user, from, reason }: Event): unknown[] {
  const what = `${action} ${subject}${detail === undefined ? "" : ` (${detail})`}`;
  return [withoutMilliseconds(at), cluster, what, outcomeText(outcome), whoText(by, user ?? from), reason];
}

export function withoutMilliseconds(at: string): string {
  return at.replace(/\.\d+Z$/, "Z");
}

export function outcomeText(outcome: Event["outcome"]): string {
  if (outcome === "done") return pc.green(outcome);
  return outcome === "failed" ? pc.red(outcome) : pc.yellow(outcome);
}

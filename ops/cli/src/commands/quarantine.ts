/**
 * Implements `patina quarantine list|retry|discard`, for data that agents have set aside. There are two quarantines:
 *
 * - Every agent keeps the replicated _changes_ that it cannot apply, such as a write that does not fit its schema. A
 *   change is named by its origin (the id of the database that wrote it) and version (its sequence number there).
 * - A router also keeps invalid _index rows_ out of its "map", the in-memory table of which regions run each app.
 *   These rows can be listed and retried, but not discarded.
 *
 * Quarantines differ between agents, as schemas may, so these commands contact every selected agent.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError, EXIT } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { agentsOf, type Fleet, type FleetAgent } from "@patina/operator";
import type { Command } from "commander";
import { pc } from "../colours.ts";
import {
  withDestructiveOptions,
  type DestructiveFlags,
  confirmUnlessDryRun,
  dryRunUnlessYes,
} from "../operations/destructive.ts";
import { type CommonOptions, loadFleet, loadFleetForReading, withCommon } from "../options/options.ts";
import { note, print, renderTable } from "../output.ts";
import { askEach } from "../steps/ask-each.ts";

interface QuarantineFlags extends CommonOptions {
  readonly region?: string;
  readonly global?: boolean;
}

type QuarantinedChange = Answer<typeof API.listQuarantine>["changes"][number];

type QuarantinedRow = Answer<typeof API.listMapQuarantine>["rows"][number];

/** The maximum number of changes listed per agent. The first few nearly always show the cause. */
const LISTED_MAX = 100;
const RETRY_TIMEOUT_MS = 120_000;

export function addQuarantine(program: Command): void {
  const quarantine = program.command("quarantine");
  const scoped = (command: Command): Command =>
    withCommon(command)
      .option("--region <region>", "select only this region's agents (default: all agents)")
      .option("--global", "select only the routers");
  scoped(quarantine.command("list").description("list quarantined changes, with their agent and the reason")).action(
    list,
  );
  scoped(quarantine.command("retry").description("try to apply the quarantined changes again")).action(retry);
  withDestructiveOptions(scoped(quarantine.command("discard <origin> <version>")), { needsYes: true })
    .description("discard a quarantined change on every agent (requires --yes)")
    .action(discard);
}

async function list(options: QuarantineFlags): Promise<void> {
  const answers = await askEach(selectedAgents(await loadFleetForReading(options), options), async (client) => {
    return client.call(API.listQuarantine, { query: { limit: LISTED_MAX } });
  });
  const mapQuarantines = await askEach(selectedRouters(await loadFleetForReading(options), options), async (client) => {
    return client.call(API.listMapQuarantine);
  });
  print(options.output, [...answers, ...mapQuarantines], () => {
    const table = changesTable(answers);
    const hasIndexRows = mapQuarantines.some(({ rows }) => rows.length > 0);
    return hasIndexRows ? `${table}\n${indexRowsTable(mapQuarantines)}` : table;
  });
  for (const { agent, next } of answers) {
    if (next !== null) note(pc.dim(`${agent} has more: GET /v1/quarantine?after=${next}`));
  }
}

function changesTable(
  answers: readonly { readonly agent: string; readonly changes: readonly QuarantinedChange[] }[],
): string {
  const rows = answers.flatMap(({ agent, changes }) =>
    changes.map(({ origin, version, written_ms: writtenMs, tables, bytes, reason }) => {
      const written = new Date(writtenMs).toISOString();
      return [agent, origin.slice(0, 8), version, written, tables.join(" "), bytes, reason];
    }),
  );
  return renderTable(["agent", "origin", "version", "written", "tables", "bytes", "reason"], rows);
}

function indexRowsTable(
  mapQuarantines: readonly { readonly agent: string; readonly rows: readonly QuarantinedRow[] }[],
): string {
  const rows = mapQuarantines.flatMap(({ agent, rows: list }) =>
    list.map(({ table, app, region, reason, since_ms: sinceMs, serves_last_good: serves }) => {
      const since = new Date(sinceMs).toISOString();
      return [agent, table, app ?? "-", region, since, serves ? "its last good state" : "nothing", reason];
    }),
  );
  return renderTable(["router", "table", "app", "region", "since", "the map has", "reason"], rows);
}

async function retry(options: QuarantineFlags): Promise<void> {
  const retryAt = (route: typeof API.retryQuarantine | typeof API.retryMapQuarantine) => async (client: PatinaClient) =>
    client.call(route, { timeoutMs: RETRY_TIMEOUT_MS });
  const fleet = await loadFleet(options);
  const changeRetries = await askEach(selectedAgents(fleet, options), retryAt(API.retryQuarantine));
  const mapRetries = await askEach(selectedRouters(fleet, options), retryAt(API.retryMapQuarantine));
  const answers = [...changeRetries, ...mapRetries.map((it) => ({ ...it, agent: `${it.agent} (map)` }))];
  print(options.output, answers, () => {
    const rows = answers.map(({ agent, applied, remaining }) => [agent, applied, remaining]);
    return renderTable(["agent", "applied", "still quarantined"], rows);
  });
  if (answers.some(({ remaining }) => remaining > 0)) process.exitCode = EXIT.findings;
}

/**
 * Discards the change on every selected agent that has it, since any remaining copy would spread again. Without
 * `--yes`, it only shows which agents have the change.
 */
async function discard(origin: string, version: string, options: DiscardFlags): Promise<void> {
  const wanted = parseChangeId(origin, version);
  const agents = selectedAgents(await loadFleet(options), options);
  const plan = [
    `discard version ${version} of ${origin} at each agent that has it in quarantine; its rows are then lost there`,
  ];
  const shouldDiscard = await confirmUnlessDryRun(dryRunUnlessYes(options), plan);
  const answers = await askEach(agents, async (client) => {
    const found = await findChange(client, wanted);
    if (found === undefined) return { found: false, discarded: false };
    if (!shouldDiscard) return { found: true, discarded: false };
    const body = { origin: found.origin, version: found.version };
    return { found: true, ...(await client.call(API.discardQuarantined, { body })) };
  });
  print(options.output, answers, () => {
    const rows = answers.map(({ agent, found, discarded }) => [
      agent,
      found ? "quarantined" : "not there",
      discarded ? "yes" : "no",
    ]);
    return renderTable(["agent", "change", "discarded"], rows);
  });
  if (!answers.some(({ found }) => found)) process.exitCode = EXIT.absent;
  else if (!shouldDiscard)
    note("nothing was discarded. Add --yes to discard the change: its rows are then lost on the agents that list it");
}

type DiscardFlags = QuarantineFlags & DestructiveFlags;

/** Parses the arguments. `patina quarantine list` shows only the first digits of an origin, so these are enough. */
function parseChangeId(origin: string, version: string): { readonly origin: string; readonly version: number } {
  if (/^[0-9a-f]{8,48}$/.test(origin) && /^[1-9]\d{0,15}$/.test(version)) return { origin, version: Number(version) };
  throw new AppError("bad-request", `${origin} ${version} is not a quarantined change`, {
    hint: "Write its origin, or the first eight digits of it, and its version, as `patina quarantine list` shows them.",
  });
}

async function findChange(
  client: PatinaClient,
  { origin, version }: { readonly origin: string; readonly version: number },
): Promise<QuarantinedChange | undefined> {
  let after: string | undefined;
  for (;;) {
    const page = await client.call(API.listQuarantine, { query: { limit: LISTED_MAX, after } });
    const found = page.changes.find((it) => it.version === version && it.origin.startsWith(origin));
    if (found !== undefined) return found;
    if (page.next === null) return undefined;
    after = page.next;
  }
}

function selectedAgents(fleet: Fleet, { region, global }: QuarantineFlags): readonly FleetAgent[] {
  if (global === true) return fleet.global;
  return region === undefined ? [...Object.values(fleet.regions).flat(), ...fleet.global] : agentsOf(fleet, region);
}

/** Returns the routers whose map quarantine is included, which is none if a single region is selected. */
function selectedRouters(fleet: Fleet, { region }: QuarantineFlags): readonly FleetAgent[] {
  return region === undefined ? fleet.global : [];
}

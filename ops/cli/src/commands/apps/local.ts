/**
 * Implements `patina apps local`, which declares the apps whose lookups stay in the caller's region. Each cluster keeps
 * its own record, so that the rule needs no router, and the command therefore calls every cluster.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, ERRORS, printable } from "@patina/base";
import { API } from "@patina/contract";
import { LOCAL_PATTERN, LocalApps } from "@patina/endpoints";
import { shortList } from "@patina/health";
import { agentsOfCluster, findAgent, type Fleet, GLOBAL_CLUSTER, mapLimited } from "@patina/operator";
import type { Command } from "commander";
import { pc } from "../../colours.ts";
import { askOnTerminal, confirmUnlessDryRun, type DestructiveFlags } from "../../operations/destructive.ts";
import { withAuditLogging } from "../../operations/operation.ts";
import { type CommonOptions, loadFleet, loadFleetForReading, withCommon } from "../../options/options.ts";
import { note, print, printJson, renderTable } from "../../output.ts";
import { wellConnectedAgent } from "../../steps/draining.ts";
import { assertNoComposeAppMissed } from "./local-compose.ts";
import { localAppsAt } from "../../steps/local-app-losses.ts";
import { cutoffText, findCutoffs, type RegionApps } from "./local-cutoffs.ts";

/** An agent of a cluster, or the reason why none was found. */
type Reached = { readonly cluster: string } & ({ readonly agent: PatinaClient } | { readonly failure: AppError });

/** A cluster's patterns, or the reason why they are unknown or unchanged. */
type Outcome = { readonly cluster: string } & ({ readonly patterns: readonly string[] } | { readonly error: string });

const PATTERNS_HELP = "app names, or patterns in quotes such as '*-db'";

export function addLocal(apps: Command): void {
  const local = apps.command("local").description("keep the lookups of apps such as databases in the caller's region");
  withCommon(local.command("list").description("list each cluster's local apps")).action(list);
  const addChange = (verb: "add" | "remove", help: string): Command =>
    withAuditLogging(withCommon(local.command(verb).description(help))).argument("<pattern...>", PATTERNS_HELP);
  addChange("add", "declare apps local, in every cluster")
    .option("--dry-run", "show which apps would be affected, without changing anything")
    .option("--yes", "do not ask on a terminal before cutting a region off from an app")
    .action(add);
  addChange("remove", "let apps fail over to other regions again").action(remove);
}

async function list(options: CommonOptions): Promise<void> {
  const clusters = await reachClusters(await loadFleetForReading(options));
  report(options, await askClusters(clusters, async (agent) => (await agent.call(API.getLocalApps)).patterns));
}

async function add(typed: readonly string[], options: CommonOptions & DestructiveFlags): Promise<void> {
  const added = parsePatterns(typed);
  const fleet = await loadFleet(options);
  await assertNoComposeAppMissed(fleet, added.patterns);
  const clusters = await reachClusters(fleet);
  const appsByRegion = await readRegions(clusters);
  const unchecked = Object.keys(fleet.regions).filter((region) => !appsByRegion.has(region));
  const cutoffs = findCutoffs(added, appsByRegion);
  if (unchecked.length === 0) noteMatches(added.patterns, appsByRegion);
  else
    warn(`the apps of ${shortList(unchecked)} could not be listed, so clients may lose apps that are not named here`);
  for (const cutoff of cutoffs) warn(cutoffText(cutoff));
  const plan = [`declare ${added.patterns.join(", ")} local in ${shortList(clusters.map(({ cluster }) => cluster))}`];
  // The question below replaces the countdown.
  if (!(await confirmUnlessDryRun({ ...options, yes: true }, plan))) {
    if (options.output === "json")
      printJson({ dry_run: true, plan, patterns: added.patterns, cut_off: cutoffs, unchecked }, 2);
    return note("Nothing was changed.");
  }
  if (cutoffs.length > 0 && options.yes !== true) await askOnTerminal("Declare these apps local anyway?");
  await change(clusters, options, async (agent) =>
    agent.call(API.changeLocalApps, { body: { add: [...added.patterns] } }),
  );
}

async function remove(typed: readonly string[], options: CommonOptions): Promise<void> {
  const patterns = [...parsePatterns(typed).patterns];
  const clusters = await reachClusters(await loadFleet(options));
  const declared = new Set<string>();
  const outcomes = await change(clusters, options, async (agent) => {
    for (const it of (await localAppsAt(agent)).patterns) declared.add(it);
    return agent.call(API.changeLocalApps, { body: { remove: patterns } });
  });
  if (outcomes.every((it) => "patterns" in it)) warnOfNeedlessRemovals(patterns, declared, outcomes);
}

function parsePatterns(typed: readonly string[]): LocalApps {
  const invalid = typed.find((it) => !LOCAL_PATTERN.test(it));
  if (invalid !== undefined)
    throw new AppError("bad-request", `${JSON.stringify(invalid)} is neither an app's name nor a pattern`, {
      hint: "Give each pattern as its own argument, with up to 255 characters and without commas or spaces.",
    });
  return new LocalApps(typed);
}

async function change(
  clusters: readonly Reached[],
  options: CommonOptions,
  send: (agent: PatinaClient) => Promise<{ readonly patterns: readonly string[] }>,
): Promise<Outcome[]> {
  const outcomes = await askClusters(clusters, async (agent) => (await send(agent)).patterns);
  report(options, outcomes);
  if (outcomes.some((it) => "error" in it))
    note("The clusters that are listed have the change. Repair or upgrade the others, and run the same command again.");
  return outcomes;
}

/** Leaves out the regions that cannot be read, because they must not keep the others from getting the rule. */
async function readRegions(clusters: readonly Reached[]): Promise<Map<string, RegionApps>> {
  const entries = await mapLimited(clusters, async (it): Promise<[string, RegionApps][]> => {
    if (it.cluster === GLOBAL_CLUSTER || !("agent" in it)) return [];
    return Promise.all([it.agent.call(API.listRegionApps), localAppsAt(it.agent)]).then(
      ([{ apps }, local]) => [[it.cluster, { apps, local }]],
      () => [],
    );
  });
  return new Map(entries.flat());
}

/** A misspelt pattern protects nothing. */
function noteMatches(patterns: readonly string[], appsByRegion: ReadonlyMap<string, RegionApps>): void {
  const names = [...new Set(appsByRegion.values().flatMap(({ apps }) => apps.map(({ app }) => app)))].sort();
  for (const pattern of patterns) {
    const rule = new LocalApps([pattern]);
    const apps = names.filter((app) => rule.has(app));
    note(printable(`${pattern} matches ${apps.length === 0 ? "no app yet" : shortList(apps)}`));
  }
}

function warn(text: string): void {
  note(`${pc.yellow("warning")} ${text}`);
}

function warnOfNeedlessRemovals(removed: readonly string[], declared: ReadonlySet<string>, after: Outcome[]): void {
  const remaining = after.flatMap((it) => ("patterns" in it ? it.patterns : []));
  for (const name of removed) {
    const covering = remaining.find((it) => new LocalApps([it]).has(name));
    if (covering !== undefined) warn(`${name} stays local, because it matches ${covering}`);
    else if (!declared.has(name)) warn(`no cluster had the pattern ${name}`);
  }
}

async function reachClusters(fleet: Fleet): Promise<Reached[]> {
  const clusters = [...Object.keys(fleet.regions), ...(fleet.global.length === 0 ? [] : [GLOBAL_CLUSTER])];
  return mapLimited(clusters, async (cluster) => {
    const finding =
      cluster === GLOBAL_CLUSTER
        ? findAgent(agentsOfCluster(fleet, cluster), cluster)
        : wellConnectedAgent(fleet, cluster);
    return finding.then(
      (agent) => ({ cluster, agent }),
      (thrown: unknown) => ({ cluster, failure: asAppError(thrown) }),
    );
  });
}

/** One cluster's failure does not keep the others from being asked, but sets the exit status. */
async function askClusters(
  clusters: readonly Reached[],
  ask: (agent: PatinaClient) => Promise<readonly string[]>,
): Promise<Outcome[]> {
  return mapLimited(clusters, async ({ cluster, ...reached }) => {
    try {
      if ("failure" in reached) throw reached.failure;
      return { cluster, patterns: await ask(reached.agent) };
    } catch (thrown) {
      const error = asAppError(thrown);
      process.exitCode = ERRORS[error.code].exit;
      return { cluster, error: error.message };
    }
  });
}

function report({ output }: CommonOptions, outcomes: readonly Outcome[]): void {
  const rows = outcomes.flatMap((it) => ("patterns" in it ? [[it.cluster, it.patterns.join(" ") || "none"]] : []));
  print(output, outcomes, () => renderTable(["cluster", "local apps"], rows));
  for (const it of outcomes) if ("error" in it) note(`missing ${it.cluster}: ${it.error}`);
  if (new Set(rows.map(([, patterns]) => patterns)).size > 1)
    warn("The clusters differ. Add or remove each pattern that only some of them have.");
}

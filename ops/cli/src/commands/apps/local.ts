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
import { withAuditLogging } from "../../operations/operation.ts";
import { type CommonOptions, loadFleet, loadFleetForReading, withCommon } from "../../options/options.ts";
import { note, print, renderTable } from "../../output.ts";
import { wellConnectedAgent } from "../../steps/draining.ts";
import { assertNoComposeAppMissed } from "./local-compose.ts";

/** A cluster's patterns, or the reason why they are unknown or unchanged. */
type Outcome = { readonly cluster: string } & ({ readonly patterns: readonly string[] } | { readonly error: string });

const PATTERNS_HELP = "app names, or patterns in quotes such as '*-db'";

export function addLocal(apps: Command): void {
  const local = apps.command("local").description("keep the lookups of apps such as databases in the caller's region");
  withCommon(local.command("list").description("list each cluster's local apps")).action(list);
  const addChange = (verb: "add" | "remove", help: string): Command =>
    withAuditLogging(withCommon(local.command(verb).description(help)))
      .argument("<pattern...>", PATTERNS_HELP)
      .action(async (patterns: string[], options: CommonOptions) => change(verb, patterns, options));
  addChange("add", "declare apps local, in every cluster");
  addChange("remove", "let apps fail over to other regions again");
}

async function list(options: CommonOptions): Promise<void> {
  const fleet = await loadFleetForReading(options);
  report(options, await askClusters(fleet, async (agent) => (await agent.call(API.getLocalApps)).patterns));
}

async function change(verb: "add" | "remove", typed: readonly string[], options: CommonOptions): Promise<void> {
  const invalid = typed.find((it) => !LOCAL_PATTERN.test(it));
  if (invalid !== undefined)
    throw new AppError("bad-request", `${JSON.stringify(invalid)} is neither an app's name nor a pattern`, {
      hint: "Give each pattern as its own argument, with up to 255 characters and without commas or spaces.",
    });
  const patterns = [...new LocalApps(typed).patterns];
  const declared = new Set<string>();
  const appsByRegion = new Map<string, readonly string[]>();
  const fleet = await loadFleet(options);
  if (verb === "add") await assertNoComposeAppMissed(fleet, patterns);
  const outcomes = await askClusters(fleet, async (agent, cluster) => {
    if (verb === "remove") for (const it of (await agent.call(API.getLocalApps)).patterns) declared.add(it);
    const changed = await agent.call(API.changeLocalApps, { body: { [verb]: patterns } });
    if (verb === "add" && cluster !== GLOBAL_CLUSTER) {
      // The list only serves a remark, so its failure must not make the change look failed.
      const list = await agent.call(API.listRegionApps).catch(() => undefined);
      if (list !== undefined)
        appsByRegion.set(
          cluster,
          list.apps.map(({ app }) => app),
        );
    }
    return changed.patterns;
  });
  report(options, outcomes);
  if (outcomes.some((it) => "error" in it))
    note("The clusters that are listed have the change. Repair or upgrade the others, and run the same command again.");
  else if (verb === "remove") warnOfNeedlessRemovals(patterns, declared, outcomes);
  else if (appsByRegion.size === Object.keys(fleet.regions).length) noteMatches(patterns, appsByRegion);
}

/** A misspelt pattern protects nothing, and a region without the app has just lost its endpoints. */
function noteMatches(patterns: readonly string[], appsByRegion: ReadonlyMap<string, readonly string[]>): void {
  const regions = [...appsByRegion.keys()].sort();
  for (const pattern of patterns) {
    const rule = new LocalApps([pattern]);
    const matchesIn = regions.map((region) => appsByRegion.get(region)?.filter((app) => rule.has(app)) ?? []);
    const apps = [...new Set(matchesIn.flat())].sort();
    const lacking = regions.filter((_, n) => matchesIn[n]?.length === 0);
    const remark = lacking.length === 0 ? "" : `, but no app in ${shortList(lacking)}`;
    note(printable(`${pattern} matches ${apps.length === 0 ? "no app yet" : shortList(apps) + remark}`));
  }
}

function warnOfNeedlessRemovals(removed: readonly string[], declared: ReadonlySet<string>, after: Outcome[]): void {
  const remaining = after.flatMap((it) => ("patterns" in it ? it.patterns : []));
  for (const name of removed) {
    const covering = remaining.find((it) => new LocalApps([it]).has(name));
    if (covering !== undefined) note(`${pc.yellow("warning")} ${name} stays local, because it matches ${covering}`);
    else if (!declared.has(name)) note(`${pc.yellow("warning")} no cluster had the pattern ${name}`);
  }
}

/** One cluster's failure does not keep the others from being asked, but sets the exit status. */
async function askClusters(
  fleet: Fleet,
  ask: (agent: PatinaClient, cluster: string) => Promise<readonly string[]>,
): Promise<Outcome[]> {
  const clusters = [...Object.keys(fleet.regions), ...(fleet.global.length === 0 ? [] : [GLOBAL_CLUSTER])];
  return mapLimited(clusters, async (cluster) => {
    try {
      const agent =
        cluster === GLOBAL_CLUSTER
          ? await findAgent(agentsOfCluster(fleet, cluster), cluster)
          : await wellConnectedAgent(fleet, cluster);
      return { cluster, patterns: await ask(agent, cluster) };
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
    note(`${pc.yellow("warning")} The clusters differ. Add or remove each pattern that only some of them have.`);
}

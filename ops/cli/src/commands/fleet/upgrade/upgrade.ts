/**
 * Implements `patina fleet upgrade`, which installs a Debian package on all hosts of the fleet directory over SSH, and
 * restarts their agents in turn. With an earlier package, the same steps downgrade the fleet.
 *
 * 1. Survey the hosts and the clusters (`survey.ts`), and derive the turns that are left (`plan.ts`).
 * 2. Stop if anything forbids them (`refusals.ts`). Otherwise, show the plan.
 * 3. Take the checkpoints and the turns (`rollout.ts`), up to the first failure.
 */
import { dirname, join, resolve } from "node:path";
import { AppError, asAppError, EXIT, must } from "@patina/base";
import { shellWord, shortList } from "@patina/health";
import { GLOBAL_CLUSTER, useCaller } from "@patina/operator";
import { FleetDir, type FleetHost } from "@patina/provisioning";
import { type Command, InvalidArgumentError, Option } from "commander";
import { pc } from "../../../colours.ts";
import {
  confirmOrReportDryRun,
  type DestructiveFlags,
  withDestructiveOptions,
} from "../../../operations/destructive.ts";
import { setInterruptMessage } from "../../../operations/interruption.ts";
import { CommandAuditEvent } from "../../../operations/operation.ts";
import { setTargetFleet } from "../../../operations/target-fleet.ts";
import { userName, withDir } from "../../../options/dir-option.ts";
import { collect, parseDurationOption } from "../../../options/options.ts";
import { outputOption } from "../../../options/output-option.ts";
import { counted, note, type OutputFormat, print, renderTable } from "../../../output.ts";
import { readPatinaPackage } from "../debian-package.ts";
import {
  type Direction,
  directionOf,
  sentinelsOf,
  STEADY_MS,
  type Turn,
  turnLines,
  turnsFor,
  versionsOf,
} from "./plan.ts";
import {
  combined,
  hasFailedRestore,
  lastHealthyAgent,
  rejectedSettings,
  skippedRelease,
  unfinishedRestore,
  unsupportedHosts,
  unsupportedPackage,
} from "./refusals.ts";
import {
  type CheckpointOutcome,
  findRelapse,
  type ReadyUnit,
  takeCheckpoint,
  takeTurn,
  whyNoCheckpoint,
} from "./rollout.ts";
import { type Cluster, type Site, type Survey, surveyFleet, tryPackage } from "./survey.ts";

const WAIT_MS = 300_000;
const IF_INTERRUPTED =
  "A host finishes the installation or restart that it has begun. Run the command again to do the rest.";

interface UpgradeFlags extends DestructiveFlags {
  readonly dir: string;
  readonly sshUser: string;
  readonly skip?: readonly string[];
  readonly withoutCheckpoint?: readonly string[];
  readonly despiteFailedRestore?: boolean;
  readonly wait: number;
  readonly output: OutputFormat;
}

interface Run {
  readonly path: string;
  readonly flags: UpgradeFlags;
  readonly site: Site;
  readonly survey: Survey;
  readonly direction: Direction;
  readonly turns: readonly Turn[];
}

/** What a run has done so far. */
interface Progress {
  readonly checkpoints: CheckpointOutcome[];
  readonly outcomes: Map<Turn, "done" | "failed">;
}

export function addUpgrade(fleet: Command): void {
  withDestructiveOptions(withDir(fleet.command("upgrade")))
    .description(
      "install a package on all hosts over SSH, and restart their agents in turn; run it again if it is interrupted",
    )
    .argument("<package>", "Patina's Debian package: the next release to upgrade, or the previous one to downgrade")
    .addOption(
      new Option("--ssh-user <name>", "log in as this user, and use sudo unless it is root")
        .argParser(userName)
        .default("root"),
    )
    .option("--skip <agent>", "leave this agent's host unchanged (repeatable)", collect)
    .option(
      "--without-checkpoint <cluster>",
      "take no checkpoint of this region, or of global, first (repeatable)",
      collect,
    )
    .option(
      "--despite-failed-restore",
      "deliver a repair although agents cannot switch to restored data, or cannot save the reverted rows",
    )
    .addOption(
      new Option("--wait <time>", "how long each agent and registrar may take to become ready")
        .argParser(parseWait)
        .default(WAIT_MS, "5m"),
    )
    .addOption(outputOption())
    .action(upgrade);
}

function parseWait(text: string): number {
  const ms = parseDurationOption(text);
  if (ms > STEADY_MS) return ms;
  throw new InvalidArgumentError(`Allow more than the ${STEADY_MS / 1000} s for which each new process is watched.`);
}

async function upgrade(path: string, flags: UpgradeFlags): Promise<void> {
  const target = readPatinaPackage(path);
  throwIfRefused(unsupportedPackage(target));
  const dir = new FleetDir(flags.dir);
  const hosts = dir.read().machines;
  assertClustersAreListed(hosts, flags);
  const site: Site = { fleet: dir.agents(), hosts, excluded: excludedHosts(hosts, flags), user: flags.sshUser, target };
  setTargetFleet(resolve(flags.dir));
  useCaller(site.fleet, process.env);

  const survey = await surveyFleet(site);
  throwIfRefused(unsupportedHosts(survey.agents, survey.clusters));
  if (survey.agents.length === 0) throw noUsableHost(survey, flags);
  const turns = turnsFor(survey.agents, survey.clusters, target);
  const run: Run = { path, flags, site, survey, turns, direction: directionOf(survey.agents, target) };
  const warnings = turns.length > 0 ? await checkAllowed(run) : [];
  const progress: Progress = { checkpoints: [], outcomes: new Map() };
  if (turns.length > 0 || flags.dryRun === true) {
    if (!(await confirmOrReportDryRun(flags, planOf(run, warnings)))) return;
    await recorded(run, async () => carryOut(run, progress)).catch((thrown: unknown) => {
      report(run, progress);
      throw thrown;
    });
  }
  report(run, progress);
  conclude(run);
}

function assertClustersAreListed(hosts: readonly FleetHost[], { withoutCheckpoint = [], dir }: UpgradeFlags): void {
  const clusters = [...new Set(hosts.map(({ cluster }) => cluster))];
  const unknown = withoutCheckpoint.filter((name) => !clusters.includes(name));
  if (unknown.length === 0) return;
  throw new AppError("bad-request", `--without-checkpoint: ${dir} lists no agent of ${shortList(unknown)}`, {
    hint: "`patina fleet list` shows each agent's cluster.",
  });
}

/** A host has one package, so all its agents are skipped together. */
function excludedHosts(hosts: readonly FleetHost[], { skip = [], dir }: UpgradeFlags): Set<string> {
  const unknown = skip.filter((name) => !hosts.some((it) => it.name === name));
  if (unknown.length > 0)
    throw new AppError("bad-request", `--skip: ${dir} does not list ${shortList(unknown)}`, {
      hint: "`patina fleet list` shows the agents' names. Agents that it does not list are always skipped.",
    });
  return new Set(hosts.filter(({ name }) => skip.includes(name)).map(({ address }) => address));
}

function noUsableHost({ skipped }: Survey, { dir, sshUser }: UpgradeFlags): AppError {
  if (skipped.length === 0)
    return new AppError("bad-request", `${dir} lists no hosts`, { hint: "Name the fleet's directory with --dir." });
  const causes = skipped.map(({ name, reason }) => `\n  ${name}: ${reason}`).join("");
  return new AppError("agent-unreachable", `the package can be installed on no host:${causes}`, {
    hint: `Check that you can log in as ${sshUser} over SSH, or follow ops/guide/operate/upgrading.md#without-ssh.`,
  });
}

function throwIfRefused(refusal: AppError | undefined): void {
  if (refusal !== undefined) throw refusal;
}

/** Throws `upgrade-refused`, or returns warnings. The package is tried on the hosts last, because that is slow. */
async function checkAllowed(run: Run): Promise<readonly string[]> {
  const { site, survey, turns } = run;
  const { agents, clusters } = survey;
  const { target } = site;
  throwIfRefused(
    combined([
      skippedRelease(agents, clusters, target),
      unfinishedRestore(clusters, repairedClusters(run)),
      ...clusters.map((cluster) => lastHealthyAgent(turns, cluster)),
    ]),
  );
  const { rejections, warnings } = await tryPackage(site, turns);
  throwIfRefused(combined([rejectedSettings(rejections, target)]));
  return warnings;
}

/** The first survey decides, because the restore goes on as soon as the first agents have the repair. */
function repairedClusters({ flags, survey }: Run): string[] {
  if (flags.despiteFailedRestore !== true) return [];
  return survey.clusters.filter(hasFailedRestore).map(({ cluster }) => cluster);
}

function changedClusters({ survey, turns }: Run): Cluster[] {
  return survey.clusters.filter(({ cluster }) => turns.some(({ agent }) => agent.cluster === cluster));
}

function subjectOf({ direction, site: { target } }: Run): string {
  return direction === "replace" ? `switch to this build of ${target.version}` : `${direction} to ${target.version}`;
}

function planOf(run: Run, warnings: readonly string[]): string[] {
  const { survey, turns } = run;
  const checkpoints = changedClusters(run).map((it) => {
    const obstacle = whyNoCheckpoint(it, run.flags.withoutCheckpoint);
    return obstacle === undefined
      ? `take a checkpoint of ${it.cluster}`
      : `take no checkpoint of ${it.cluster}, because ${obstacle}`;
  });
  return [
    turns.length === 0
      ? "change nothing, because no reachable host needs it"
      : `${subjectOf(run)}, one agent at a time`,
    ...repairedClusters(run).map((cluster) => `go on although a restore of ${cluster} has failed`),
    ...checkpoints,
    ...turnLines(turns, survey.clusters),
    ...survey.skipped.map(({ cluster, name, reason }) => `skip ${name} of ${cluster}: ${reason}`),
    ...warnings.map((text) => `refuse some clients of ${text}`),
  ];
}

/** Records the run in the audit log. */
async function recorded(run: Run, work: () => Promise<void>): Promise<void> {
  const { site } = run;
  const changed = changedClusters(run);
  const { cluster } = changed.find((it) => it.cluster === GLOBAL_CLUSTER) ?? must(changed[0], "a cluster");
  const event = new CommandAuditEvent(site.fleet, cluster, "upgrade", `to ${site.target.version}`);
  setInterruptMessage(IF_INTERRUPTED);
  await event.begin(IF_INTERRUPTED);
  await event.runAndRecordOutcome(work);
}

async function carryOut(run: Run, { checkpoints, outcomes }: Progress): Promise<void> {
  const { site, turns, direction, flags } = run;
  for (const cluster of changedClusters(run))
    if (whyNoCheckpoint(cluster, flags.withoutCheckpoint) === undefined)
      checkpoints.push(await takeCheckpoint(cluster, direction));
  const ready: ReadyUnit[] = [];
  for (const [at, turn] of turns.entries()) {
    const stopAt = ({ cluster, name }: FleetHost, cause: unknown): AppError => {
      const failed = turns.find(({ agent }) => agent.cluster === cluster && agent.name === name);
      outcomes.set(must(failed, "the agent's turn"), "failed");
      const { code, message, hint = "" } = asAppError(cause);
      const next = `To continue, run the same command again, with \`--skip ${name}\` to leave this host out.`;
      return new AppError(code, `stopped at ${name} of ${cluster}: ${message}${exposedText(turns, at)}`, {
        cause,
        hint: `${hint} ${next} ${wayBack(run)}`.trim(),
      });
    };
    const { cluster, name } = turn.agent;
    const listed = must(
      site.hosts.find((it) => it.cluster === cluster && it.name === name),
      "the agent's host",
    );
    note(pc.bold(`${name} of ${cluster} (${at + 1} of ${turns.length})`));
    try {
      ready.push(...(await takeTurn(site, listed, { waitMs: flags.wait, repairing: repairedClusters(run) })));
    } catch (cause) {
      throw stopAt(listed, cause);
    }
    outcomes.set(turn, "done");
    const relapse = await findRelapse(site, at === turns.length - 1 ? ready : sentinelsOf(ready));
    if (relapse !== undefined) throw stopAt(relapse.listed, relapse.error);
  }
}

/** A worker that shares its host with a router gets the package in the router's turn. */
function exposedText(turns: readonly Turn[], failedAt: number): string {
  const changed = new Set(turns.slice(0, failedAt + 1).map(({ agent }) => agent.address));
  const exposed = turns
    .slice(failedAt + 1)
    .filter(({ agent, work }) => work.agent === "restart" && (!work.installs || changed.has(agent.address)))
    .map(({ agent }) => agent.name);
  if (exposed.length === 0) return "";
  return `\nThese agents were not restarted, but may get the package if they restart: ${shortList(exposed)}`;
}

function wayBack({ path, flags: { dir, sshUser, skip = [] }, site: { target }, survey }: Run): string {
  const former = survey.agents.flatMap(versionsOf).find((it) => it !== target.version);
  if (former === undefined) return "To go back, run it with the package that the hosts had before.";
  const file = join(dirname(path), `patina_${former}-1_${target.architecture}.deb`);
  const words = [
    ...["patina", "fleet", "upgrade", file],
    ...(dir === (process.env["PATINA_FLEET_DIR"] ?? "patina-fleet") ? [] : ["--dir", dir]),
    ...(sshUser === "root" ? [] : ["--ssh-user", sshUser]),
    ...skip.flatMap((name) => ["--skip", name]),
  ];
  const command = words.map((word) => (/^[\w./-]+$/.test(word) ? word : shellWord(word))).join(" ");
  return `To go back, run it with the package of ${former}: \`${command}\``;
}

function report({ flags, site, survey, turns, direction }: Run, { checkpoints, outcomes }: Progress): void {
  const agents = [
    ...survey.agents.map((agent) => {
      const turn = turns.find((it) => it.agent === agent);
      const outcome = turn === undefined ? "unchanged" : (outcomes.get(turn) ?? "pending");
      return { cluster: agent.cluster, name: agent.name, outcome, reason: undefined };
    }),
    ...survey.skipped.map(({ cluster, name, reason }) => ({ cluster, name, outcome: "skipped", reason })),
  ];
  print(flags.output, { version: site.target.version, direction, checkpoints, agents }, () =>
    renderTable(
      ["cluster", "agent", "outcome"],
      agents.map(({ cluster, name, outcome, reason }) => [cluster, name, reason ? `${outcome}: ${reason}` : outcome]),
    ),
  );
}

function conclude({ site: { target }, survey, turns, direction }: Run): void {
  const left = survey.skipped.filter(({ needsNothing }) => !needsNothing).map(({ name }) => name);
  if (left.length > 0) {
    note(
      `${counted(left.length, "skipped agent")} may not run ${target.version}: ${shortList(left)}. Run the command again once nothing makes it skip them, or follow ops/guide/operate/upgrading.md#without-ssh.`,
    );
    process.exitCode = EXIT.unreachable;
    return;
  }
  const hosts = survey.skipped.length === 0 ? "All hosts" : "All hosts that were not skipped";
  note(`${hosts} ${turns.length === 0 ? "already have" : "now have"} this package of ${target.version}.`);
  if (direction === "upgrade") note("ops/guide/operate/upgrading.md has the steps that follow an upgrade.");
}

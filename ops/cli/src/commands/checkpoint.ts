/**
 * Defines the `patina checkpoint` command group, which manages a cluster's backups in the object store. This file
 * implements `create`, `list`, `show` and `verify`, and the `checkpoint-*.ts` files implement the other subcommands.
 * `create` needs a running agent. The other three can read the store directly, so they also work while the cluster is
 * down.
 */
import { AppError, EXIT } from "@patina/base";
import {
  type CatalogEntry,
  type Finding,
  listAllCheckpoints,
  listCheckpoints,
  withManifestCache,
  type ObjectStore,
  type Manifest,
  partsOfId,
  readManifest,
  verifyCheckpoint,
  type VerifyReport,
  UPLOAD_MS_MAX,
} from "@patina/checkpoint";
import { API } from "@patina/contract";
import { entryAgentOf, entryAgentsOf, type Fleet, isLocalSocket } from "@patina/operator";
import { openStore, restoreAside, verifyByRestore } from "@patina/backup";
import { openFleetStore, testRestorePrefix } from "@patina/restore";
import { systemNow } from "@patina/system";
import { type Command, Option } from "commander";
import { pc } from "../colours.js";
import { note, type OutputFormat, print, renderTable, seconds } from "../output.js";
import {
  findClusterAgent,
  type ClusterFlags,
  clustersOf,
  expectedInStore,
  notesOf,
  withClusterOptions,
} from "./checkpoint-clusters.js";
import { addCheckpointAdopt } from "./checkpoint-adopt.js";
import { addCheckpointDoctor } from "./checkpoint-doctor.js";
import { addCheckpointShare } from "./checkpoint-share.js";
import { addCheckpointDrill, drill, info } from "./checkpoint-drill.js";
import { addCheckpointExport } from "./checkpoint-export.js";
import { addCheckpointKeys, noteKeyCopies } from "./checkpoint-keys.js";
import { addCheckpointPrune } from "./checkpoint-prune.js";
import { fleetOf, fleetToRead } from "./options.js";
import { checkpointArgument } from "./typed-times.js";

export function addCheckpoint(program: Command): void {
  const checkpoint = program.command("checkpoint").description("create, verify and prune checkpoints (backups)");
  withClusterOptions(checkpoint.command("create").description("take a checkpoint now")).action(create);
  withClusterOptions(checkpoint.command("list").description("list checkpoints"))
    .argument("[url]", "read this store directly, without a fleet; lists all its clusters unless you select one")
    .addOption(
      new Option("--key-file <file>", "with a URL: the key file, if the store is signed or encrypted").env(
        "PATINA_CHECKPOINT_KEY_FILE",
      ),
    )
    .action(list);
  withClusterOptions(
    checkpoint
      .command("show", { hidden: true })
      .description("show a checkpoint's manifest")
      .argument("<id>", "a checkpoint id, a time, or `latest`", checkpointArgument),
  ).action(show);
  withClusterOptions(
    checkpoint
      .command("verify")
      .description("test a checkpoint by reading all its data and restoring it to a temporary directory")
      .argument("[id]", "a checkpoint id, a time, or `latest`", checkpointArgument, "latest"),
  )
    .option("--quick", "only check that every object exists and matches the members' records, without reading the data")
    .addOption(
      new Option(
        "--drill",
        "have an agent run the test restore, compare it with live rows, and record the result",
      ).conflicts("quick"),
    )
    .action(async (id: string, options: ClusterFlags & { drill?: boolean }) =>
      options.drill === true ? drill(id, options) : verify(id, options),
    );
  addCheckpointDrill(checkpoint);
  withClusterOptions(checkpoint.command("info"))
    .description("show the age of the newest checkpoints and how long a restore takes, or one checkpoint's manifest")
    .argument("[id]", "show the manifest of this checkpoint: an id, a time, or `latest`", checkpointArgument)
    .action(async (id: string | undefined, options: ClusterFlags) =>
      id === undefined ? info(options) : show(id, options),
    );
  addCheckpointExport(checkpoint);
  addCheckpointPrune(checkpoint);
  addCheckpointDoctor(checkpoint);
  addCheckpointShare(checkpoint);
  addCheckpointKeys(checkpoint);
  addCheckpointAdopt(checkpoint);
}

async function create(options: ClusterFlags): Promise<void> {
  const fleet = await fleetOf(options);
  const taken: Manifest[] = [];
  for (const cluster of clustersOf(fleet, options)) {
    const client = await findClusterAgent(fleet, cluster);
    const began = systemNow().monotonicMs;
    taken.push((await client.call(API.createCheckpoint, { timeoutMs: UPLOAD_MS_MAX })) as Manifest);
    note(pc.dim(`${cluster}: ${seconds(systemNow().monotonicMs - began)}`));
  }
  print(options.output, taken, () =>
    renderTable(["cluster", "id", "rows", "bytes", "stored", "digest"], taken.map(manifestRow)),
  );
}

async function list(url: string | undefined, options: ClusterFlags & { keyFile?: string }): Promise<void> {
  const byCluster = url === undefined ? await listOfFleet(options) : await listAt(url, options);
  // Sort by time, because the store's order would put the checkpoints that restores began with first.
  const entries = [...byCluster].flatMap(([cluster, listed]) =>
    listed.toSorted((a, b) => a.takenAtMs - b.takenAtMs).map((entry) => ({ cluster, ...entry })),
  );
  print(options.output, entries, () =>
    renderTable(
      ["cluster", "id", "taken"],
      entries.map(({ cluster, id, takenAtMs }) => [cluster, id, new Date(takenAtMs).toISOString()]),
    ),
  );
}

async function listOfFleet(options: ClusterFlags): Promise<Map<string, CatalogEntry[]>> {
  const fleet = await fleetToRead(options);
  const byCluster = new Map<string, CatalogEntry[]>();
  // When the command uses a host's local socket, it gets the list from the agent, because only the agent has the
  // store's key and credentials.
  const isOnHost = isLocalSocket(entryAgentOf(fleet)?.through);
  const listOf = async (cluster: string): Promise<CatalogEntry[]> =>
    isOnHost
      ? [...(await (await findClusterAgent(fleet, cluster)).call(API.listCheckpoints)).checkpoints]
      : listCheckpoints(await openFleetStore(fleet, cluster), cluster);
  const clustersOnHost = new Set(entryAgentsOf(fleet).map(({ cluster }) => cluster));
  const wanted = clustersOf(fleet, options);
  for (const cluster of wanted) {
    if (isOnHost && wanted.length > 1 && !clustersOnHost.has(cluster))
      note(`${cluster} is left out, because this host has no agent in that cluster.`);
    else byCluster.set(cluster, await listOf(cluster));
  }
  return byCluster;
}

async function listAt(url: string, options: ClusterFlags & { keyFile?: string }): Promise<Map<string, CatalogEntry[]>> {
  const objects = await openStore({ store: url, keyFile: options.keyFile });
  const cluster = options.global === true ? "global" : options.region;
  return cluster === undefined
    ? listAllCheckpoints(objects)
    : new Map([[cluster, await listCheckpoints(objects, cluster)]]);
}

async function show(id: string, options: ClusterFlags): Promise<void> {
  const fleet = await fleetOf(options);
  const { manifest } = await findCheckpoint(fleet, id, options);
  print(options.output, manifest, () => {
    const tables = renderTable(
      ["table", "rows", "digest"],
      Object.entries(manifest.tables).map(([table, { rows, digest }]) => [table, rows, digest.slice(0, 16)]),
    );
    return `${renderTable(["cluster", "id", "rows", "bytes", "stored", "digest"], [manifestRow(manifest)])}\n${tables}`;
  });
}

async function verify(id: string, options: ClusterFlags & { quick?: boolean }): Promise<void> {
  const fleet = await fleetOf(options);
  // An id belongs to one cluster; `latest` or a time selects a checkpoint in each cluster.
  const isCheckpointId = partsOfId(id) !== undefined;
  const clusters = isCheckpointId ? [(await findCheckpoint(fleet, id, options)).cluster] : clustersOf(fleet, options);
  const reports = [];
  for (const cluster of clusters) {
    const objects = withManifestCache(await openFleetStore(fleet, cluster), cluster);
    const lost = options.quick === true ? await lostCheckpoints(fleet, cluster, objects) : [];
    const runVerification = async (): Promise<VerifyReport> =>
      options.quick === true
        ? verifyCheckpoint(objects, cluster, id, { data: false })
        : verifyByRestore(objects, cluster, id, async (chain) =>
            restoreAside({ objects, chain, prefix: testRestorePrefix(), isTest: true }, () => undefined),
          );
    // If the store has lost checkpoints, report those instead of verifying what is left.
    const found =
      lost.length > 0
        ? { objects: 0, findings: lost, spared: [] }
        : await (clusters.length > 1 ? orMissing(id, runVerification) : runVerification());
    reports.push({ cluster, ...found });
  }
  await noteKeyCopies(fleet, clusters);
  printFindings(options.output, id, reports);
}

/** Reports a cluster without such a checkpoint as a finding, so that the other clusters are still verified. */
async function orMissing(id: string, runVerification: () => Promise<VerifyReport>): Promise<VerifyReport> {
  try {
    return await runVerification();
  } catch (thrown) {
    if (!(thrown instanceof AppError) || thrown.code !== "checkpoint-unknown") throw thrown;
    const finding: Finding = { object: id, problem: "missing", expected: "a checkpoint", got: "none" };
    return { objects: 0, findings: [finding], spared: [] };
  }
}

/**
 * Finds the checkpoints that the members have recorded but the store does not list. Reading only the store would not
 * reveal such a loss.
 */
async function lostCheckpoints(fleet: Fleet, cluster: string, objects: ObjectStore): Promise<Finding[]> {
  const notes = (await notesOf(fleet, cluster)) ?? [];
  const listed = new Set((await listCheckpoints(objects, cluster)).map(({ id }) => id));
  return expectedInStore(notes)
    .filter((id) => !listed.has(id))
    .map((object) => ({ object, problem: "missing", expected: "what the members know of", got: "nothing" }));
}

interface ClusterReport extends VerifyReport {
  readonly cluster: string;
}

/** Prints JSON for one cluster as an object, and for several as a list. */
function printFindings(output: OutputFormat, id: string, reports: readonly ClusterReport[]): void {
  print(output, reports.length === 1 ? reports[0] : reports, () =>
    reports.map((report) => reportText(id, report)).join(""),
  );
  if (reports.some(({ findings }) => findings.length > 0)) process.exitCode = EXIT.findings;
}

function reportText(id: string, { cluster, chain, objects, findings, spared }: ClusterReport): string {
  if (findings.length === 0) {
    const copies = spared.length === 0 ? "" : `, of which ${spared.length} are damaged but have an intact copy`;
    return `${cluster} ${chain?.at(-1)?.id ?? id}: ${pc.green("whole")}, ${objects} objects${copies}\n`;
  }
  return renderTable(
    ["cluster", "problem", "object", "expected", "got"],
    findings.map((it) => [cluster, pc.red(it.problem), it.object, it.expected, it.got]),
  );
}

/**
 * Finds the selected cluster that has this checkpoint. A damaged manifest is an error, not a reason to try the next cluster.
 */
async function findCheckpoint(
  fleet: Fleet,
  id: string,
  options: ClusterFlags,
): Promise<{ cluster: string; manifest: Manifest }> {
  let unknown: AppError | undefined;
  for (const cluster of clustersOf(fleet, options)) {
    const objects = await openFleetStore(fleet, cluster);
    try {
      return { cluster, manifest: await readManifest(objects, cluster, id) };
    } catch (thrown) {
      if (!(thrown instanceof AppError) || thrown.code !== "checkpoint-unknown") throw thrown;
      unknown ??= thrown;
    }
  }
  throw unknown ?? new AppError("checkpoint-unknown", `there is no checkpoint ${id}`);
}

function manifestRow({ cluster, id, tables, content, digest }: Manifest): unknown[] {
  // Only a full checkpoint counts its rows. A delta has null instead.
  const rowCounts = Object.values(tables).map(({ rows: each }) => each);
  const rows = rowCounts.includes(null) ? null : rowCounts.reduce<number>((sum, each) => sum + (each ?? 0), 0);
  return [
    cluster,
    id,
    rows,
    content.bytes,
    content.chunks.reduce((sum, { stored }) => sum + stored, 0),
    digest.slice(0, 16),
  ];
}

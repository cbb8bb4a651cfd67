/** Defines the `patina checkpoint` command group, and implements `create`, `list` and `info`. */
import { openStore } from "@patina/backup";
import { asAppError } from "@patina/base";
import {
  type CatalogEntry,
  clusterStoreUrl,
  hasLeft,
  listAllCheckpoints,
  listCheckpoints,
  type Manifest,
  readProofs,
  UPLOAD_MS_MAX,
  verifyCheckpoint,
} from "@patina/checkpoint";
import { API } from "@patina/contract";
import { backlogText } from "@patina/health";
import { entryAgentOf, entryAgentsOf, type Fleet, isLocalSocket } from "@patina/operator";
import { namedStore, openFleetStore } from "@patina/restore";
import { systemNow } from "@patina/system";
import { type Command, Option } from "commander";
import { pc } from "../../colours.ts";
import { withSavedSecrets } from "../../contexts/directory-store.ts";
import { clustersStoredBelow, locateNamedStore } from "../../contexts/named-store.ts";
import { loadFleet, loadFleetForReading } from "../../options/options.ts";
import { checkpointArgument } from "../../options/typed-times.ts";
import { note, print, renderTable, seconds } from "../../output.ts";
import {
  backupStatusOf,
  type ClusterFlags,
  clustersOf,
  expectedInStore,
  findCheckpoint,
  findClusterAgent,
  withClusterOptions,
} from "./clusters.ts";
import { addCheckpointExport } from "./export.ts";
import { addCheckpointKeys } from "./keys.ts";
import { addCheckpointPrune } from "./prune.ts";
import { addCheckpointAdopt, addCheckpointDoctor, addCheckpointPolicy, addCheckpointShare } from "./store.ts";
import { drill, verify } from "./verify.ts";

export function addCheckpoint(program: Command): void {
  const checkpoint = program.command("checkpoint");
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
  withClusterOptions(checkpoint.command("info"))
    .description("show the age of the newest checkpoints and how long a restore takes, or one checkpoint's manifest")
    .argument("[id]", "show the manifest of this checkpoint: an id, a time, or `latest`", checkpointArgument)
    .action(async (id: string | undefined, options: ClusterFlags) =>
      id === undefined ? info(options) : show(id, options),
    );
  addCheckpointExport(checkpoint);
  addCheckpointPrune(checkpoint);
  addCheckpointDoctor(checkpoint);
  addCheckpointPolicy(checkpoint);
  addCheckpointShare(checkpoint);
  addCheckpointKeys(checkpoint);
  addCheckpointAdopt(checkpoint);
}

async function create(options: ClusterFlags): Promise<void> {
  const fleet = await loadFleet(options);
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

async function show(id: string, options: ClusterFlags): Promise<void> {
  const fleet = await loadFleet(options);
  const { manifest } = await findCheckpoint(fleet, id, options);
  print(options.output, manifest, () => {
    const tables = renderTable(
      ["table", "rows", "digest"],
      Object.entries(manifest.tables).map(([table, { rows, digest }]) => [table, rows, digest.slice(0, 16)]),
    );
    return `${renderTable(["cluster", "id", "rows", "bytes", "stored", "digest"], [manifestRow(manifest)])}\n${tables}`;
  });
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

/** Normally reads the store directly, so that it works while a cluster is down. With a URL, it needs no fleet. */
async function list(url: string | undefined, options: ClusterFlags & { keyFile?: string }): Promise<void> {
  const byCluster = url === undefined ? await listOfFleet(options) : await listAt(url, options);
  // Sort by time, because the store's own order is not chronological if the cluster has been restored.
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
  const fleet = await loadFleetForReading(options);
  const clusters = clustersOf(fleet, options);
  if (isLocalSocket(entryAgentOf(fleet)?.through)) return listThroughLocalAgents(fleet, clusters);
  const byCluster = new Map<string, CatalogEntry[]>();
  const hasStore = (cluster: string): boolean => namedStore(fleet, cluster) !== undefined;
  for (const cluster of clusters) {
    if (!hasStore(cluster) && clusters.some(hasStore)) {
      note(`${cluster} is left out, because it has no checkpoint store.`);
      continue;
    }
    const objects = await openFleetStore(fleet, cluster);
    byCluster.set(cluster, await listCheckpoints(objects, cluster));
  }
  return byCluster;
}

/** When the command uses a host's local socket, only the agent has the store's key and credentials. */
async function listThroughLocalAgents(fleet: Fleet, clusters: readonly string[]): Promise<Map<string, CatalogEntry[]>> {
  const clustersOnHost = new Set(entryAgentsOf(fleet).map(({ cluster }) => cluster));
  const byCluster = new Map<string, CatalogEntry[]>();
  for (const cluster of clusters) {
    // If only one cluster is wanted, it is never skipped, so that a failure to reach it is reported as an error.
    if (clusters.length > 1 && !clustersOnHost.has(cluster)) {
      note(`${cluster} is left out, because this host has no agent in that cluster.`);
      continue;
    }
    const agent = await findClusterAgent(fleet, cluster);
    const { checkpoints } = await agent.call(API.listCheckpoints);
    byCluster.set(cluster, [...checkpoints]);
  }
  return byCluster;
}

async function listAt(url: string, options: ClusterFlags & { keyFile?: string }): Promise<Map<string, CatalogEntry[]>> {
  const cluster = options.global === true ? "global" : options.region;
  if (cluster !== undefined) {
    const objects = await openStore(await locateNamedStore(url, cluster, options));
    return new Map([[cluster, await listCheckpoints(objects, cluster)]]);
  }
  const below = await clustersStoredBelow(url, options);
  if (below.length > 0) return listBelow(url, below, options);
  const objects = await openStore(await withSavedSecrets(url, options));
  const byCluster = await listAllCheckpoints(objects);
  for (const name of byCluster.keys()) {
    if (!(await hasLeft(objects, name))) continue;
    note(`${name} is left out, because it has moved to another store.`);
    byCluster.delete(name);
  }
  return byCluster;
}

/** One key file opens only one of these stores, so the others are left out. It is an error if no store opens. */
async function listBelow(
  url: string,
  clusters: readonly string[],
  options: ClusterFlags & { keyFile?: string },
): Promise<Map<string, CatalogEntry[]>> {
  const byCluster = new Map<string, CatalogEntry[]>();
  for (const cluster of clusters) {
    const location = { ...(await withSavedSecrets(clusterStoreUrl(url, cluster), options)), cluster };
    try {
      byCluster.set(cluster, await listCheckpoints(await openStore(location), cluster));
    } catch (thrown) {
      const { code, message } = asAppError(thrown);
      if (!code.startsWith("sealing-") || (byCluster.size === 0 && cluster === clusters.at(-1))) throw thrown;
      note(`${cluster} is left out, because ${message}.`);
    }
  }
  return byCluster;
}

/** One cluster in the JSON output of `info`. Fields may be added, but existing ones must keep their meaning. */
interface Info {
  readonly cluster: string;
  readonly checkpoints: number;
  /**
   * How long changes have been waiting for a checkpoint. Losing the cluster now would lose the writes of this period.
   * Null if no member reports it.
   */
  readonly waitingSeconds: number | null;
  readonly newest: string | null;
  readonly ageSeconds: number | null;
  readonly verified: string | null;
  readonly verifiedAgeSeconds: number | null;
  /** How long the latest test restore of the verified checkpoint took to fetch, apply and check it. */
  readonly restoreSeconds: number | null;
  /**
   * The uncompressed size of the newest checkpoint and those it builds on. `storedBytes` is their size in the store.
   */
  readonly bytes: number;
  readonly storedBytes: number;
  /**
   * The checkpoints that the members have recorded but the store does not list, plus the newest checkpoint if it cannot
   * be restored. Null if no member is reachable and the store itself shows no damage.
   */
  readonly lost: readonly string[] | null;
}

async function info(options: ClusterFlags): Promise<void> {
  const fleet = await loadFleet(options);
  const infos: Info[] = [];
  for (const cluster of clustersOf(fleet, options)) infos.push(await summariseBackups(fleet, cluster));
  print(options.output, infos, () =>
    renderTable(
      [
        "cluster",
        "backup",
        "checkpoints",
        "newest",
        "age",
        "verified base",
        "age",
        "restores in",
        "bytes",
        "stored",
        "damaged",
      ],
      infos.map((it) => [
        it.cluster,
        it.waitingSeconds === null ? "unknown" : backlogText(it.waitingSeconds * 1000),
        it.checkpoints,
        it.newest,
        age(it.ageSeconds),
        it.verified,
        age(it.verifiedAgeSeconds),
        age(it.restoreSeconds),
        it.bytes,
        it.storedBytes,
        lostText(it.lost),
      ]),
    ),
  );
}

async function summariseBackups(fleet: Fleet, cluster: string): Promise<Info> {
  const objects = await openFleetStore(fleet, cluster);
  // Both are undefined if no member is reachable.
  const { notes, waitingMs } = (await backupStatusOf(fleet, cluster)) ?? {};
  // Reading a directory store's clock takes a write. The local clock is the fallback, because this command is needed
  // most when the store rejects writes.
  const nowMs = await objects.now().catch(() => systemNow().wallMs);
  const listed = await listCheckpoints(objects, cluster);
  const newest = listed.at(-1);
  const proofs = await readProofs(objects, cluster);
  const verified = listed.filter(({ id }) => proofs.has(id)).at(-1);
  const tookMs = verified && proofs.get(verified.id)?.tookMs;

  const listedIds = new Set(listed.map(({ id }) => id));
  const lost = expectedInStore(notes ?? []).filter((id) => !listedIds.has(id));
  // The chain is the newest checkpoint and those it builds on. Their objects are checked without reading the data.
  let chain: readonly Manifest[] = [];
  if (newest !== undefined) {
    const report = await verifyCheckpoint(objects, cluster, newest.id, { data: false });
    chain = report.chain ?? [];
    if (report.findings.length > 0) lost.push(newest.id);
  }
  const chunks = chain.flatMap(({ content }) => content.chunks);

  return {
    cluster,
    checkpoints: listed.length,
    waitingSeconds: waitingMs === undefined ? null : waitingMs / 1000,
    newest: newest?.id ?? null,
    ageSeconds: newest === undefined ? null : (nowMs - newest.takenAtMs) / 1000,
    verified: verified?.id ?? null,
    verifiedAgeSeconds: verified === undefined ? null : (nowMs - verified.takenAtMs) / 1000,
    restoreSeconds: tookMs === undefined ? null : tookMs / 1000,
    bytes: chain.reduce((total, { content }) => total + content.bytes, 0),
    storedBytes: chunks.reduce((total, { stored }) => total + stored, 0),
    lost: notes === undefined && lost.length === 0 ? null : lost,
  };
}

function age(ageSeconds: number | null): string | null {
  return ageSeconds === null ? null : seconds(ageSeconds * 1000);
}

function lostText(lost: Info["lost"]): string {
  if (lost === null) return "no member answers";
  return lost.length === 0 ? "none" : pc.red(lost.join(", "));
}

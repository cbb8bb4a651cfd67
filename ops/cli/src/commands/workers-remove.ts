/** `patina workers remove`: the one command that ends a host. It evicts the host, deletes its rows, and with `--revoke` shuts it out for good. */
import type { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, printable } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { agentsOfCluster, findRouter, type Fleet, GLOBAL_CLUSTER, waitUntil } from "@patina/fleet";
import type { FleetDir, Machine } from "@patina/provisioning";
import { type Command, Option } from "commander";
import { pc } from "../colours.js";
import { directoryOf } from "../contexts/fleet-dir.js";
import { confirmed, destructive, type DestructiveFlags } from "../operations/destructive.js";
import { counted, note, print } from "../output.js";
import { withDir } from "./dir-option.js";
import { findWorker } from "./find-worker.js";
import { type CommonOptions, fleetOf } from "./options.js";
import { globalOption } from "./region-option.js";
import { findHost, revokedText, revokeHost } from "./revoking.js";

type Flags = CommonOptions &
  DestructiveFlags & { readonly region?: string; readonly dir: string } & Partial<
    Readonly<Record<"former" | "revoke" | "keepRows" | "force", boolean>>
  >;

interface Host {
  readonly name: string;
  readonly cluster: string;
  readonly nodes: readonly { readonly node: string; readonly api: string | undefined }[];
  /** Undefined for a host that only the fleet's directory knows. */
  readonly client: PatinaClient | undefined;
  readonly isRunning: boolean;
  /** Undefined unless the region has a worker of this name. */
  readonly machines: number | undefined;
  readonly wasRemoved: boolean;
  readonly listed: Machine | undefined;
}

type Removed = Answer<typeof API.removeWorker> | { readonly region: string; readonly worker: string; readonly rows: 0 };

const REMOVE_TIMEOUT_MS = 120_000;
/** Members drop a revoked host at once, and declare it dead within half a minute. */
const SHUT_OUT_WITHIN_MS = 60_000;

export function addRemove(command: Command): void {
  destructive(withDir(command))
    .argument("<name...>", "a worker's name; also a host's address or node id")
    .addOption(globalOption())
    .option("--revoke", "also revoke its certificate for good, and take it off the fleet's directory")
    .option("--force", "with --revoke: also while its agent runs, as for a host in other hands")
    .option("--keep-rows", "only evict it, and delete no row")
    .addOption(
      new Option("--former", "only the former hosts with the name of a worker that runs").conflicts([
        "revoke",
        "keepRows",
        "global",
      ]),
    )
    .action(remove);
}

/** Finds all hosts first, so that a typo removes none. */
async function remove(names: readonly string[], flags: Flags): Promise<void> {
  const fleet = await fleetOf(flags);
  const dir = flags.revoke === true ? await directoryOf(fleet, flags.dir) : undefined;
  const hosts: Host[] = [];
  for (const name of names) hosts.push(await hostOf(fleet, dir, name, flags));
  const running = hosts.find(({ isRunning }) => isRunning);
  if (running !== undefined && flags.former !== true && (flags.revoke !== true || flags.force !== true)) {
    const drain =
      running.machines === undefined ? "Stop" : `Run \`patina workers drain ${running.name} --wait\`, and stop`;
    throw new AppError(
      "bad-request",
      `the agent of ${running.machines === undefined ? "" : "worker "}${running.name} runs`,
      {
        hint: `${drain} the host or its agent. Then remove it. For former hosts of this name, add --former. For a host in other hands, add --revoke --force.`,
      },
    );
  }
  if (
    !(await confirmed(
      flags,
      hosts.flatMap((host) => planOf(host, flags)),
    ))
  )
    return;
  const [removed, lines] = [[] as Removed[], [] as string[]];
  try {
    for (const host of hosts) {
      if (flags.revoke === true) await revoke(fleet, dir, host);
      const done = await removeOne(host, flags);
      removed.push(done);
      lines.push(`${printable(host.name)} in ${host.cluster} ${resultText(host, done, flags)}\n`);
    }
  } finally {
    if (removed.length > 0) print(flags.output, removed, () => lines.join(""));
  }
  if (flags.former !== true && flags.revoke !== true)
    note(pc.dim("Its certificate stays valid. If the host is gone for good, run this again with --revoke."));
}

async function hostOf(fleet: Fleet, dir: FleetDir | undefined, name: string, flags: Flags): Promise<Host> {
  const listedIn = (cluster: string | undefined): Machine[] =>
    dir?.read().machines.filter((it) => it.name === name && it.cluster === (cluster ?? it.cluster)) ?? [];
  try {
    if (flags.region === GLOBAL_CLUSTER) throw new AppError("member-unknown", `there is no router ${name}`);
    const { client, region: cluster, agent, out } = await findWorker(fleet, name, flags);
    const { workers, details = [] } = await client.call(API.listWorkers, { query: { details: true } });
    const nodes = workers.flatMap(({ worker, node, api }) => (worker === name ? { node, api: api ?? undefined } : []));
    const machines = details.find(({ worker }) => worker === name)?.machines ?? 0;
    const isRunning = agent === "running" && (await isAlive(client, nodes));
    return {
      name,
      cluster,
      nodes,
      client,
      isRunning,
      machines,
      wasRemoved: out === "removed",
      listed: listedIn(cluster)[0],
    };
  } catch (thrown) {
    const [listed, ...others] = listedIn(flags.region);
    const cluster = flags.region ?? (others.length === 0 ? listed?.cluster : undefined);
    const isUnknown = ["member-unknown", "region-unreachable", "region-unknown"].includes(asAppError(thrown).code);
    if (!isUnknown || cluster === undefined || flags.former === true) throw thrown;
    const known = { name, cluster, machines: undefined, wasRemoved: false, listed };
    const node = listed && dir?.nodeOf(listed);
    const member = await memberOf(fleet, cluster, node ?? name).catch((missing: unknown) => {
      if (listed === undefined) throw cluster === GLOBAL_CLUSTER ? missing : thrown;
    });
    const nodes = node === undefined ? [] : [{ node, api: undefined }];
    return { ...known, ...(member ?? { nodes, client: undefined, isRunning: false }) };
  }
}

/** For routers, and for members that have named no worker. */
async function memberOf(
  fleet: Fleet,
  cluster: string,
  given: string,
): Promise<Pick<Host, "nodes" | "client" | "isRunning">> {
  const { node, api } = await findHost(fleet, cluster, given);
  const others = agentsOfCluster(fleet, cluster).toSorted((a, b) => Number(a.api === api) - Number(b.api === api));
  const client = await findRouter({ ...fleet, global: others });
  return { nodes: [{ node, api }], client, isRunning: await isAlive(client, [{ node }]) };
}

async function isAlive(client: PatinaClient, nodes: readonly { readonly node: string }[]): Promise<boolean> {
  const { self, members } = await client.call(API.listMembers);
  return [self, ...members].some(({ nodeId, state }) => state === "alive" && nodes.some(({ node }) => node === nodeId));
}

function planOf({ name, cluster, client, machines, isRunning, listed }: Host, flags: Flags): string[] {
  if (flags.former === true) return [`evict the former hosts of ${name} from ${cluster}, and delete their rows`];
  const hasRows = machines !== undefined && flags.keepRows !== true;
  return [
    ...(flags.revoke === true
      ? [`revoke the certificate of ${name} for good${isRunning ? ", while its agent RUNS" : ""}`]
      : []),
    ...(listed === undefined ? [] : [`take ${name} off the list in ${flags.dir}`]),
    ...(client === undefined ? [] : [`evict ${name} from ${cluster}`]),
    ...(hasRows ? [`delete all its rows, among them ${counted(machines, "machine")}`] : []),
  ];
}

async function revoke(fleet: Fleet, dir: FleetDir | undefined, host: Host): Promise<void> {
  const { name, cluster, nodes, client, listed } = host;
  if (client !== undefined) {
    for (const { node, api } of nodes)
      note(revokedText(`${name} (node ${node})`, await revokeHost(fleet, cluster, node, api)).trimEnd());
  }
  if (dir !== undefined && listed !== undefined) {
    const isRevoked = client !== undefined && nodes.some(({ node }) => node === dir.nodeOf(listed));
    await (await import("./fleet-remove.js")).unlist(dir, listed, isRevoked ? "revoked" : "revoke");
  }
  if (client !== undefined && host.isRunning)
    await waitUntil(async () => !(await isAlive(client, nodes)), SHUT_OUT_WITHIN_MS);
}

async function removeOne({ name, cluster, nodes, client, machines }: Host, flags: Flags): Promise<Removed> {
  if (client !== undefined && machines !== undefined && flags.keepRows !== true) {
    const route = flags.former === true ? API.removeFormerHosts : API.removeWorker;
    return client.call(route, { path: { name }, timeoutMs: REMOVE_TIMEOUT_MS });
  }
  // A node that is evicted already answers 404.
  for (const { node } of nodes) await client?.callIfThere(API.evictMember, { path: { node } });
  return { region: cluster, worker: name, rows: 0 };
}

function resultText({ client, machines, wasRemoved }: Host, { rows }: Removed, flags: Flags): string {
  if (client === undefined) return "is no longer listed";
  if (machines === undefined || flags.keepRows === true) return "is evicted";
  if (flags.former === true) return `has its former hosts removed, with ${counted(rows, "row")}`;
  return wasRemoved && rows === 0 ? "was removed before, and has no rows" : `is removed, with ${counted(rows, "row")}`;
}

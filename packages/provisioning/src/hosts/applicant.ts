/**
 * Works out who a host is before it enrols with `patina join URL --token TOKEN`: its node id, worker name and address.
 * The node id is derived from the host's private key. The name and the address come from this run's flags, or else from
 * an earlier run, so that repeating the command keeps the same identity.
 */
import { createPublicKey } from "node:crypto";
import { lookup } from "node:dns/promises";
import { existsSync, readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { type NodeId, AppError, messageOf } from "@patina/base";
import { loadConfig } from "@patina/daemon";
import { DataDir } from "@patina/data-dir";
import { type JoinToken, nodeOfKey, MACHINE_NAME, canonicalHost } from "@patina/security";
import { tryParseAddress } from "@patina/system";
import { parse } from "smol-toml";
import { z } from "zod";
import { GIVEN_ADDRESS } from "./enrolled-keys.ts";
import type { ChosenPorts } from "./fleet-plan.ts";
import type { Directories } from "./install.ts";

/** The options of `patina join URL --token TOKEN`. A signer is a worker that issues certificates to new hosts. */
export interface Enrolment extends Directories {
  /** The signers' URLs, in the order in which they are tried. */
  readonly urls: readonly string[];
  readonly token: string;
  /** The worker's name. It defaults to the name from an earlier `join`, or else to `hostname`. */
  readonly name: string | undefined;
  readonly hostname: string;
  /**
   * The host's address. It defaults to the one given to an earlier `join`, or else the one from which it reaches the
   * signer.
   */
  readonly address: string | undefined;
  /** Each port defaults to the one from an earlier `join`. */
  readonly ports: ChosenPorts;
  /**
   * How long to keep retrying while signers are down, the clock is behind, or a member still has the name or address.
   */
  readonly waitMs: number;
  readonly tell: (text: string) => void;
}

export interface Applicant {
  readonly token: JoinToken;
  readonly key: string;
  readonly name: string;
  /** Undefined to use the address from which this host reaches the signer. */
  readonly address: string | undefined;
}

export function nodeIdFromKey(key: string, path: string): NodeId {
  try {
    return nodeOfKey(createPublicKey(key));
  } catch (cause) {
    throw new AppError("config-invalid", `${path} is damaged: ${messageOf(cause)}`, {
      cause,
      hint: "To enrol this host as a new node, delete its data directory.",
    });
  }
}

/**
 * Throws `data-dir-foreign` if this host already has another identity: a certificate from a join bundle (the file with
 * which a host joins without a token), or a data directory with a different node id.
 */
export function assertNoOtherNode({ etc, data }: Directories, cluster: string, node: NodeId): void {
  const bundleKeysDir = join(etc, "tls", cluster);
  const nodeDir = join(data, cluster, "node");
  let foreignDir: string | undefined;
  if (existsSync(join(bundleKeysDir, "member.crt"))) foreignDir = bundleKeysDir;
  else if (belongsToOtherNode(nodeDir, node)) foreignDir = nodeDir;
  if (foreignDir === undefined) return;
  throw new AppError("data-dir-foreign", `${foreignDir} belongs to a node that has not enrolled with this host's key`, {
    hint: `A host that was added with \`patina fleet add\` joins with its join bundle. To enrol it as a new node, remove it from the fleet, and delete ${bundleKeysDir} and ${nodeDir}.`,
  });
}

function belongsToOtherNode(nodeDir: string, node: NodeId): boolean {
  const owner = DataDir.nodeIdIn(nodeDir);
  return owner !== undefined && owner !== node;
}

export function chooseWorkerName({ name, hostname }: Enrolment, configPath: string): string {
  const previousName = existsSync(configPath)
    ? loadConfig(configPath, {}, z.looseObject({ worker: z.string().optional() })).worker
    : undefined;
  const chosen = name ?? previousName ?? hostname.replace(/\..*/, "");
  if (MACHINE_NAME.test(chosen)) return chosen;
  throw new AppError("bad-request", `${chosen} cannot be a worker's name`, {
    hint: "Give --name up to 63 letters, digits, dots or dashes.",
  });
}

const listener = z.object({ address: z.string() }).optional();

/** Reads only the generated file, because a port in the host's local settings must stay a local setting. */
export function choosePorts({ ports }: Enrolment, configPath: string): ChosenPorts {
  const text = existsSync(configPath) ? readFileSync(configPath, "utf8") : "";
  const previous = z.object({ gossip: listener, api: listener }).safeParse(parse(text)).data;
  const portOf = (key: keyof ChosenPorts): number | undefined =>
    ports[key] ?? tryParseAddress(previous?.[key]?.address ?? "")?.port;
  return { gossip: portOf("gossip"), api: portOf("api") };
}

/** Returns the normalised `--address` of this run or of an earlier one, or undefined if none was ever given. */
export function chooseAddress(enrolment: Enrolment, clusterDataDir: string): string | undefined {
  const addressFile = join(clusterDataDir, "tls", GIVEN_ADDRESS);
  let { address } = enrolment;
  if (address === undefined && existsSync(addressFile)) address = readFileSync(addressFile, "utf8").trim();
  if (address === undefined) return undefined;
  const host = canonicalHost(address);
  if (host !== undefined) return host;
  throw new AppError("bad-request", `--address ${address}: must be a name or an address without a port`);
}

/**
 * Whether an address belongs to this host. A signer may report that this node is already running at another address.
 * Only the host can tell whether that is a second address of its own, or another host with a copy of its disk.
 */
export async function isLocalAddress(address: unknown): Promise<boolean> {
  if (typeof address !== "string") return false;
  // A name that cannot be looked up here is not this host's.
  const resolvedAddresses = await lookup(address, { all: true }).catch(() => []);
  const interfaceIps = Object.values(networkInterfaces()).flatMap((all = []) => all.map((it) => it.address));
  return resolvedAddresses.some((it) => interfaceIps.includes(it.address));
}

/**
 * Asks running members which generation their cluster is in, with an HTTP request to their gossip port. The generation
 * is a number that increases with each restore of the cluster, and members reject data from older generations. A new
 * agent therefore needs the number before it can create its database. During a restore, agents also use the request to
 * poll each other.
 */
import { type IncomingHttpHeaders, request } from "node:http";
import { connect } from "node:net";
import type { ClusterId, NodeId } from "@patina/base";
import type { Member } from "@patina/membership";
import type { PollAnswer, PollResponse } from "@patina/replication";
import type { MemberTls } from "@patina/security";
import { parseAddress } from "@patina/system";

export const GENERATION_PATH = "/generation";
/** The response header, whose value has the form `CLUSTER GENERATION`. */
export const GENERATION_HEADER = "patina-generation";
/** In a request, the generation that a restore has opened. In a response, the stage that the member has reached. */
export const RESTORE_HEADER = "patina-restore";

/** In a response, says that the member switches inside its process. Agents of 0.7.0 restart instead. */
export const REOPENS_HEADER = "patina-reopens";

const ANSWER_WITHIN_MS = 5000;
/** This is long, because a peer that has just switched is busy. */
const POLLED_WITHIN_MS = 10_000;
/** The most seeds that are asked. */
const ASKED_MAX = 16;

interface Question {
  readonly cluster: string;
  readonly address: string;
  /** The member that must respond. Without it, any member may. */
  readonly node?: NodeId;
  readonly tls: MemberTls | undefined;
  readonly headers?: Record<string, string>;
  readonly signal: AbortSignal;
}

export type PolledPeer = Pick<Member, "nodeId" | "address">;

export function generationHeaderOf({ name, generation }: ClusterId): string {
  return `${name} ${generation}`;
}

/**
 * Returns the highest generation that any of these members reports, because some may have missed a restore. Returns
 * undefined if no member responds, and never throws.
 */
export async function askGeneration(
  addresses: readonly string[],
  cluster: string,
  tls: MemberTls | undefined,
): Promise<number | undefined> {
  const signal = AbortSignal.timeout(ANSWER_WITHIN_MS);
  // Errors are ignored here, because the finding `silent-seeds` reports unusable seeds.
  const responses = addresses
    .slice(0, ASKED_MAX)
    .map(async (address) => ask({ address, cluster, tls, signal }).catch(() => undefined));
  const generations = (await Promise.all(responses)).flatMap((response) => response?.generation ?? []);
  return generations.length === 0 ? undefined : Math.max(...generations);
}

/** `known` is the highest generation that this agent has read in a store. A member below it checks its own store. */
export async function pollPeer(
  { nodeId: node, address }: PolledPeer,
  known: ClusterId,
  tls: MemberTls | undefined,
): Promise<PollAnswer> {
  const headers = { [RESTORE_HEADER]: String(known.generation) };
  const signal = AbortSignal.timeout(POLLED_WITHIN_MS);
  try {
    return (await ask({ address, node, cluster: known.name, tls, signal, headers })) ?? "silent";
  } catch (thrown) {
    // A member that is closing its port resets the connections that it has not read yet.
    const isClosed = ["ECONNREFUSED", "ECONNRESET"].includes((thrown as NodeJS.ErrnoException).code ?? "");
    return isClosed ? "exited" : "silent";
  }
}

/** Returns undefined if the response is not from a member of the cluster, and throws if there is none. */
async function ask(question: Question): Promise<PollResponse | undefined> {
  const headers = await fetchHeaders(question);
  // For example `iad 3`.
  const [, name, generation] = /^(\S+) ([1-9]\d{0,9})$/.exec(headers[GENERATION_HEADER]?.toString() ?? "") ?? [];
  if (name !== question.cluster) return undefined;
  const progress = headers[RESTORE_HEADER]?.toString();
  return { generation: Number(generation), progress, restarts: headers[REOPENS_HEADER] === undefined };
}

/** Throws if the member does not respond. */
async function fetchHeaders({ address, node, tls, signal, headers = {} }: Question): Promise<IncomingHttpHeaders> {
  const socket = tls?.dial({ ...parseAddress(address), node }) ?? connect(parseAddress(address));
  return new Promise<IncomingHttpHeaders>((resolve, reject) => {
    const options = { path: GENERATION_PATH, createConnection: () => socket, signal, headers };
    request(options, (response) => resolve(response.headers))
      .on("error", reject)
      .end();
  }).finally(() => socket.destroy());
}

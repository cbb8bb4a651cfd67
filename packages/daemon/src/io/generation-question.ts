/**
 * Asks running members which generation their cluster is in, with an HTTP request to their gossip port. The generation
 * is a number that increases with each restore of the cluster, and members reject data from older generations. A new
 * agent therefore needs the number before it can create its database. During a restore, agents also use the request to
 * take turns.
 */
import { type IncomingHttpHeaders, request } from "node:http";
import { connect } from "node:net";
import { type PeerProgress, TURN_LIMITS } from "@patina/backup";
import type { ClusterId } from "@patina/base";
import { type Credentials, MemberTls } from "@patina/security";
import { parseAddress } from "@patina/system";

export const GENERATION_PATH = "/generation";
/** The response header, whose value has the form `CLUSTER GENERATION`. */
export const GENERATION_HEADER = "patina-generation";
/** In a request, the generation that a restore has opened. In a response, the stage that the member has reached. */
export const RESTORE_HEADER = "patina-restore";

const ANSWER_WITHIN_MS = 5000;
/** The most seeds that are asked. */
const ASKED_MAX = 16;

interface Question {
  readonly cluster: string;
  readonly address: string;
  readonly tls: MemberTls | undefined;
  readonly headers?: Record<string, string>;
  readonly signal: AbortSignal;
}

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
  credentials: Credentials | undefined,
): Promise<number | undefined> {
  const signal = AbortSignal.timeout(ANSWER_WITHIN_MS);
  const tls = credentials && new MemberTls(credentials);
  // Errors are ignored here, because the finding `silent-seeds` reports unusable seeds.
  const responses = addresses
    .slice(0, ASKED_MAX)
    .map(async (address) => ask({ address, cluster, tls, signal }).catch(() => undefined));
  const generations = (await Promise.all(responses)).flatMap((response) => response?.generation ?? []);
  return generations.length === 0 ? undefined : Math.max(...generations);
}

export interface ProgressQuestion {
  readonly restored: ClusterId;
  /**
   * Set if the asking agent has not read `restored` in the store, and only suspects that a generation has followed its
   * own. It then does not pass the suspicion on.
   */
  readonly isSuspicion?: boolean;
  readonly credentials: Credentials | undefined;
}

/** The stages that a member of an earlier generation can report. */
const OLD_STAGES = ["downloading", "waiting", "blocked", "unconfirmed"] as const;

/** Asks a member how far it has got in switching to `restored`. This also makes an unaware member check its store. */
export async function askProgress(address: string, question: ProgressQuestion): Promise<PeerProgress> {
  const { restored, isSuspicion = false, credentials } = question;
  const tls = credentials && new MemberTls(credentials);
  const headers = isSuspicion ? {} : { [RESTORE_HEADER]: String(restored.generation) };
  const signal = AbortSignal.timeout(TURN_LIMITS.pollMs);
  let response: MemberResponse | undefined;
  try {
    response = await ask({ address, cluster: restored.name, tls, signal, headers });
  } catch (thrown) {
    return (thrown as NodeJS.ErrnoException).code === "ECONNREFUSED" ? "exited" : "silent";
  }
  if (response === undefined) return "silent";
  const { generation, stage } = response;
  if (stage === "starting") return "exited";
  if (generation >= restored.generation) return stage === "settled" || stage === "combining" ? stage : "switched";
  // Such a member may be waiting to join the asking agent's own generation.
  if (isSuspicion && generation < restored.generation - 1) return "unaware";
  return OLD_STAGES.find((it) => it === stage) ?? "unaware";
}

interface MemberResponse {
  readonly generation: number;
  readonly stage: string | undefined;
}

/** Returns undefined if the response is not from a member of the cluster, and throws if there is none. */
async function ask(question: Question): Promise<MemberResponse | undefined> {
  const headers = await fetchHeaders(question);
  // For example `iad 3`.
  const [, name, generation] = /^(\S+) ([1-9]\d{0,9})$/.exec(headers[GENERATION_HEADER]?.toString() ?? "") ?? [];
  if (name !== question.cluster) return undefined;
  return { generation: Number(generation), stage: headers[RESTORE_HEADER]?.toString() };
}

/** Throws if the member does not respond. */
async function fetchHeaders({ address, tls, signal, headers = {} }: Question): Promise<IncomingHttpHeaders> {
  const socket = tls?.dial({ ...parseAddress(address), node: undefined }) ?? connect(parseAddress(address));
  return new Promise<IncomingHttpHeaders>((resolve, reject) => {
    const options = { path: GENERATION_PATH, createConnection: () => socket, signal, headers };
    request(options, (response) => resolve(response.headers))
      .on("error", reject)
      .end();
  }).finally(() => socket.destroy());
}

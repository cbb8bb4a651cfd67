/**
 * Asks running members which generation their cluster is in, with an HTTP request to their gossip port. The generation
 * is a number that increases with each restore of the cluster, and members reject data from older generations. A new
 * agent therefore needs the number before it can create its database.
 */
import { request } from "node:http";
import { connect, type Socket } from "node:net";
import type { ClusterId } from "@patina/base";
import { type Credentials, MemberTls } from "@patina/security";
import { parseAddress } from "@patina/system";

export const GENERATION_PATH = "/generation";
/** The response header, whose value has the form `CLUSTER GENERATION`. */
export const GENERATION_HEADER = "patina-generation";

const ANSWER_WITHIN_MS = 5000;
/** The most seeds that are asked. */
const ASKED_MAX = 16;

interface Question {
  readonly cluster: string;
  readonly dial: () => Socket;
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
  const tls = credentials && new MemberTls(credentials);
  const signal = AbortSignal.timeout(ANSWER_WITHIN_MS);
  const responses = addresses.slice(0, ASKED_MAX).map(async (address) => {
    const dial = (): Socket =>
      tls?.dial({ ...parseAddress(address), node: undefined }) ?? connect(parseAddress(address));
    // Errors are ignored here, because the finding `silent-seeds` reports unusable seeds.
    return generationAt({ cluster, dial, signal }).catch(() => undefined);
  });
  const generations = (await Promise.all(responses)).filter((generation) => generation !== undefined);
  return generations.length === 0 ? undefined : Math.max(...generations);
}

async function generationAt(question: Question): Promise<number | undefined> {
  const header = (await fetchHeader(question)) ?? "";
  // For example `iad 3`.
  const [, name, generation] = /^(\S+) ([1-9]\d{0,9})$/.exec(header) ?? [];
  return name === question.cluster ? Number(generation) : undefined;
}

/** Sends the request, and returns the response's generation header. Throws if the member does not respond. */
async function fetchHeader({ dial, signal }: Question): Promise<string | undefined> {
  const socket = dial();
  return new Promise<string | undefined>((resolve, reject) => {
    const httpRequest = request({ path: GENERATION_PATH, createConnection: () => socket, signal }, ({ headers }) =>
      resolve(headers[GENERATION_HEADER]?.toString()),
    );
    httpRequest.on("error", reject).end();
  }).finally(() => socket.destroy());
}

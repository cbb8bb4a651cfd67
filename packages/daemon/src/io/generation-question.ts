/** Asks running members for their cluster's generation, on their gossip port. A new agent needs it before it can open its database. */
import { request } from "node:http";
import { connect, type Socket } from "node:net";
import type { ClusterId } from "@patina/base";
import { type Credentials, MemberTls } from "@patina/security";
import { parseAddress } from "@patina/system";

export const GENERATION_PATH = "/generation";
/** `CLUSTER GENERATION`. */
export const GENERATION_HEADER = "patina-generation";

const ANSWER_WITHIN_MS = 5000;
/** Further seeds are not asked. */
const ASKED_MAX = 16;

interface Question {
  readonly cluster: string;
  readonly dial: () => Socket;
  readonly signal: AbortSignal;
}

export function generationHeaderOf({ name, generation }: ClusterId): string {
  return `${name} ${generation}`;
}

/** The latest generation that any of them is in, since one may have missed a rollback. Undefined if none answers. Never throws. */
export async function askGeneration(
  addresses: readonly string[],
  cluster: string,
  credentials: Credentials | undefined,
): Promise<number | undefined> {
  const tls = credentials && new MemberTls(credentials);
  const signal = AbortSignal.timeout(ANSWER_WITHIN_MS);
  const asking = addresses.slice(0, ASKED_MAX).map(async (address) => {
    const dial = (): Socket =>
      tls?.dial({ ...parseAddress(address), node: undefined }) ?? connect(parseAddress(address));
    // An unusable seed has a finding of its own.
    return generationAt({ cluster, dial, signal }).catch(() => undefined);
  });
  const told = (await Promise.all(asking)).filter((generation) => generation !== undefined);
  return told.length === 0 ? undefined : Math.max(...told);
}

async function generationAt(question: Question): Promise<number | undefined> {
  const [, name, generation] = /^(\S+) ([1-9]\d{0,9})$/.exec((await headerAt(question)) ?? "") ?? [];
  return name === question.cluster ? Number(generation) : undefined;
}

/** Throws if nothing answers. */
async function headerAt({ dial, signal }: Question): Promise<string | undefined> {
  const socket = dial();
  return new Promise<string | undefined>((resolve, reject) => {
    const asking = request({ path: GENERATION_PATH, createConnection: () => socket, signal }, ({ headers }) =>
      resolve(headers[GENERATION_HEADER]?.toString()),
    );
    asking.on("error", reject).end();
  }).finally(() => socket.destroy());
}

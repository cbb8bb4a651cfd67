/** Asks running members for their cluster's generation, on their gossip port. A new agent needs it before it can open its database. */
import { request } from "node:http";
import { connect, type Socket } from "node:net";
import type { ClusterId } from "@patina/base";
import { encodeFrame, PROTOCOL } from "@patina/gossip";
import { type Credentials, MemberTls } from "@patina/security";
import { newNodeId, parseAddress } from "@patina/system";
import { WebSocket } from "ws";

export const GENERATION_PATH = "/generation";
/** `CLUSTER GENERATION`. */
export const GENERATION_HEADER = "patina-generation";

const ANSWER_WITHIN_MS = 5000;
/** Further seeds are not asked. */
const ASKED_MAX = 16;
/** A member of version 0.3.0 or earlier can confirm only these generations. In a later one, the new agent waits for the store. */
const GREETED_MAX = 10;

interface Question {
  readonly cluster: string;
  /** The node that greets. */
  readonly node: string;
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
  const [tls, node] = [credentials && new MemberTls(credentials), credentials?.self.node ?? newNodeId()];
  const signal = AbortSignal.timeout(ANSWER_WITHIN_MS);
  const asking = addresses.slice(0, ASKED_MAX).map(async (address) => {
    const dial = (): Socket =>
      tls?.dial({ ...parseAddress(address), node: undefined }) ?? connect(parseAddress(address));
    // An unusable seed has a finding of its own.
    return generationAt({ cluster, node, dial, signal }).catch(() => undefined);
  });
  const told = (await Promise.all(asking)).filter((generation) => generation !== undefined);
  return told.length === 0 ? undefined : Math.max(...told);
}

async function generationAt(question: Question): Promise<number | undefined> {
  const header = await headerAt(question);
  if (header !== undefined) {
    const [, name, generation] = /^(\S+) ([1-9]\d{0,9})$/.exec(header) ?? [];
    return name === question.cluster ? Number(generation) : undefined;
  }
  for (let generation = 1; generation <= GREETED_MAX && !question.signal.aborted; generation++)
    if (await greetsBack(question, generation)) return generation;
  return undefined;
}

/** Undefined for an earlier release. Throws if nothing answers. */
async function headerAt({ dial, signal }: Question): Promise<string | undefined> {
  const socket = dial();
  return new Promise<string | undefined>((resolve, reject) => {
    const asking = request({ path: GENERATION_PATH, createConnection: () => socket, signal }, ({ headers }) =>
      resolve(headers[GENERATION_HEADER]?.toString()),
    );
    asking.on("error", reject).end();
  }).finally(() => socket.destroy());
}

/** Every release answers a greeting that names its generation, and closes the stream after any other. */
async function greetsBack({ cluster: name, node, dial, signal }: Question, generation: number): Promise<boolean> {
  const stream = new WebSocket("ws://member/", { createConnection: dial, perMessageDeflate: false });
  const end = (): void => stream.terminate();
  signal.addEventListener("abort", end);
  return new Promise<boolean>((resolve, reject) => {
    stream.on("open", () =>
      stream.send(encodeFrame({ kind: "hello", protocol: PROTOCOL, cluster: { name, generation }, node })),
    );
    stream.on("message", () => resolve(true));
    stream.on("close", () => resolve(false)).on("error", reject);
  }).finally(() => {
    signal.removeEventListener("abort", end);
    end();
  });
}

/**
 * The main thread's side of the DNS server. The server has its own thread, so that it keeps responding while the main
 * thread waits for the disk. This file starts that thread, answers its messages, and sends the heartbeats without which
 * it stops serving its cache.
 */
import { once } from "node:events";
import { MessageChannel, type MessagePort, Worker } from "node:worker_threads";
import { AppError } from "@patina/base";
import { everySeconds, type Stop } from "@patina/system";
import type { OwnLists } from "../context.ts";
import { type Lookup, lookUpInTurn, type LookupTurn } from "../host-names.ts";
import type { AddressRewriter } from "../own-name.ts";
import type { CallerList } from "./caller-filter.ts";
import { NamePublisher, type PublisherOptions } from "./name-publisher.ts";
import {
  type DnsThreadData,
  type DnsThreadEvent,
  type NameQuestion,
  STALLED_AFTER_MS,
  type ToDnsThread,
  type ToMainThread,
} from "./protocol.ts";
import type { InheritedName } from "./published-names.ts";
import type { Bytes } from "./wire.ts";

interface DnsThreadOptions extends Pick<DnsThreadData, "address" | "config"> {
  /** Overrides the path of the thread's compiled entry point, for callers that run from the TypeScript sources. */
  readonly program?: URL;
  readonly callers?: CallerList;
}

export interface DnsAgent extends Omit<MainThreadChannelOptions, "rules"> {
  /** Whether an operator has switched DNS off. */
  readonly isOff: () => boolean;
  readonly onRefused?: (addresses: readonly string[]) => void;
}

/** The thread outlasts an agent. While none is attached, it serves its cache, and other queries wait. */
export interface DnsThread {
  /** Resolves the names with this agent, until the returned function is called. */
  attach(agent: DnsAgent): Stop;
  /** Call this when the result of the agent's `isOff` may have changed. */
  syncOffSwitch(): void;
  setCallers(list: CallerList): void;
  /** Returns how many machines were left out of responses for lack of room since the last call. */
  takeOmittedMachineCount(): number;
  close(): Promise<void>;
}

/** Limits how far the heap grows under heavy traffic, unless `YOUNG_HEAP_FLAG` has set a limit for all threads. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 24 };

/** The longest wait for the peers' writes after a stall. An agent that cannot catch up must still answer. */
const CATCH_UP_MS_MAX = 3000;
const CATCH_UP_CHECK_EVERY_MS = 20;

/** Throws `port-in-use` and `config-invalid`. */
export async function startDnsThread(options: DnsThreadOptions): Promise<DnsThread> {
  const { address, config, callers, program = new URL("./dns.worker.ts", import.meta.url) } = options;
  const isOff = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const leftOut = new BigUint64Array(new SharedArrayBuffer(BigUint64Array.BYTES_PER_ELEMENT));
  let latest: DnsAgent | undefined;
  const syncOffSwitch = (): void => void Atomics.store(isOff, 0, Number(latest?.isOff() === true));

  const { port1, port2: port } = new MessageChannel();
  const workerData: DnsThreadData = { address, config, callers, port, isOff, leftOut };
  // There is deliberately no "error" listener. If the thread crashes, the process exits, and its service manager
  // restarts it.
  const worker = new Worker(program, { workerData, transferList: [port], resourceLimits: RESOURCE_LIMITS });
  const channel = new NameChannel(port1);
  const close = async (): Promise<void> => {
    await worker.terminate();
    channel.close();
  };
  worker.on("message", (event: DnsThreadEvent) => {
    if (event.kind === "fault") latest?.onFault(event.message);
    else if (event.kind === "refused") latest?.onRefused?.(event.addresses);
  });
  try {
    // The thread's first message says whether it could listen.
    const [event] = (await once(worker, "message")) as [DnsThreadEvent];
    if (event.kind === "cannot-listen")
      throw new AppError(event.code, event.message, event.hint === undefined ? {} : { hint: event.hint });
  } catch (thrown) {
    await close();
    throw thrown;
  }
  return {
    attach: (agent) => {
      latest = agent;
      syncOffSwitch();
      return channel.attach({ ...agent, rules: config.rules });
    },
    syncOffSwitch,
    setCallers: (list) => worker.postMessage(list),
    takeOmittedMachineCount: () => Number(Atomics.exchange(leftOut, 0, 0n)),
    close,
  };
}

export interface MainThreadChannelOptions extends Omit<PublisherOptions, "send"> {
  /** Whether the replica is not current, and a running peer may supply what it lacks. */
  readonly isCatchingUp?: () => boolean;
  /** Looks up the machines that are registered by host name; by default with this host's resolver. */
  readonly lookup?: Lookup | undefined;
  /** Adjusts the resolved addresses so that other hosts can use them. */
  readonly forOthers?: AddressRewriter;
  readonly ownLists?: OwnLists | undefined;
}

/** The main thread's end of the message channel, which one agent after another serves. */
export class NameChannel {
  readonly #port: MessagePort;
  /** The DNS thread asks only once, so the next agent has to answer these. That thread limits their number. */
  readonly #openQuestions = new Map<Bytes, NameQuestion>();
  /** What the previous agent has left in the cache. */
  #inherited: readonly InheritedName[] | undefined;
  #agent: { readonly names: NamePublisher; readonly heartbeat: Heartbeat } | undefined;
  /** The latest agent's way to look up host names, which needs no database. */
  #hosts: Pick<MainThreadChannelOptions, "lookup" | "forOthers"> = {};

  constructor(port: MessagePort) {
    this.#port = port;
    port.on("message", (message: ToMainThread) => this.#onMessage(message));
  }

  attach(options: MainThreadChannelOptions): Stop {
    const { lookup, forOthers, ownLists } = options;
    const names = new NamePublisher({ ...options, send: (message) => this.#send(message) });
    // After a stall, a heartbeat makes the DNS thread trust its cache again, so all updates must be sent before it.
    const heartbeat = new Heartbeat(options, () => {
      names.flush();
      this.#send({ kind: "heartbeat", isOutdated: ownLists?.areOutdated() === true });
    });
    this.#agent = { names, heartbeat };
    this.#hosts = { lookup, ...(forOthers && { forOthers }) };
    if (this.#inherited !== undefined) names.inherit(this.#inherited);
    this.#inherited = undefined;
    for (const question of this.#openQuestions.values()) names.answer(question);
    ownLists?.onChanged(() => heartbeat.beatSoon());
    heartbeat.beatSoon();
    return () => this.#detach();
  }

  close(): void {
    this.#detach();
    this.#port.close();
  }

  #detach(): void {
    if (this.#agent === undefined) return;
    this.#agent.heartbeat.close();
    this.#inherited = this.#agent.names.close();
    this.#agent = undefined;
    this.#send({ kind: "switching" });
  }

  #send(message: ToDnsThread): void {
    if (message.kind === "names") for (const [name] of message.answers) this.#openQuestions.delete(name);
    this.#port.postMessage(message);
  }

  #onMessage(message: ToMainThread): void {
    if (message.kind === "question") {
      this.#openQuestions.set(message.question.name, message.question);
      this.#agent?.names.answer(message.question);
    } else if (message.kind === "in-use") this.#agent?.names.noteInUse(message.keys);
    // The DNS thread suspects a stall. From a message handler, `setImmediate` alone would run before overdue timers.
    else if (message.kind === "heartbeat-wanted") setTimeout(() => this.#agent?.heartbeat.beatSoon());
    else {
      void this.#addressesOf(message.host, message.turn)
        .catch(() => undefined)
        .then((addresses) => this.#send({ kind: "addresses", id: message.id, addresses }));
    }
  }

  async #addressesOf(host: string, priority: LookupTurn): Promise<readonly string[]> {
    const { lookup = lookUpInTurn, forOthers } = this.#hosts;
    const found = (await lookup(host, priority)).map(({ address }) => address);
    return forOthers?.(host, found) ?? found;
  }
}

/**
 * Decides when the main thread tells the DNS thread that its cache may be served. That is normally every second. After
 * a stall, however, the replica is stale until its peers' writes have arrived. A DNS reply cannot say so, and would be
 * cached, so the DNS stays silent a little longer.
 */
class Heartbeat {
  readonly #options: MainThreadChannelOptions;
  readonly #send: () => void;
  readonly #stopTicking: Stop = everySeconds(1, () => this.beatSoon());
  #lastRunMs: number;
  #stallEndedMs = -Infinity;
  #nextCheck: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: MainThreadChannelOptions, send: () => void) {
    this.#options = options;
    this.#send = send;
    this.#lastRunMs = options.nowMs();
  }

  /** Some updates come from timers that became overdue during a stall, and `setImmediate` lets those run first. */
  beatSoon(): void {
    setImmediate(() => this.#beatOrWait());
  }

  close(): void {
    this.#isClosed = true;
    this.#stopTicking();
    clearTimeout(this.#nextCheck);
  }

  #beatOrWait(): void {
    if (this.#isClosed) return;
    clearTimeout(this.#nextCheck);
    const nowMs = this.#options.nowMs();
    if (nowMs - this.#lastRunMs >= STALLED_AFTER_MS) this.#stallEndedMs = nowMs;
    this.#lastRunMs = nowMs;
    const mayWait = nowMs - this.#stallEndedMs < CATCH_UP_MS_MAX;
    if (mayWait && this.#options.isCatchingUp?.() === true)
      this.#nextCheck = setTimeout(() => this.beatSoon(), CATCH_UP_CHECK_EVERY_MS);
    else this.#send();
  }
}

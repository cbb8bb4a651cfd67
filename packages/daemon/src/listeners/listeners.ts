/**
 * Opens the TCP ports and Unix sockets on which an agent serves clients, for the HTTP API and for optional features.
 * Every listener gets the API's access rules and the member's TLS certificate, including later renewals. With a
 * `Frontend`, the ports outlast the agent, which gets clients only between `resume` and `hold`. Without one, each port
 * serves at once, and is closed when the agent stops.
 */
import { setImmediate as nextTurn, setTimeout as delay } from "node:timers/promises";
import {
  type Certificate,
  type Guard,
  type LastingPort,
  openLastingPort,
  type RequestKind,
  type Service,
} from "@patina/api";
import type { Credentials } from "@patina/security";
import { type CleanupStack, listenError, monotonicMs, parseAddress, type Stop } from "@patina/system";
import type { AccessParts } from "../access/access.ts";
import type { Frontend, Lasting, Tenant } from "./frontend.ts";
import { type ListenerAccess, ListenerAuth } from "./listener-auth.ts";

export interface Listener extends ListenerAccess {
  /** The listener's name in errors and log lines, which is usually its configuration key. */
  readonly name: string;
  /** Creates the handler of connections, which must check each request with `auth` before it responds. */
  readonly protocol: (auth: ListenerAuth) => Service;
  /** Set if the protocol does not identify its callers, so that only the socket's file permissions protect it. */
  readonly hasNoCallers?: true;
}

interface ListenersParts extends Omit<AccessParts, "driver" | "node" | "isFinishingWrites"> {
  readonly guard: Guard;
  readonly closing: CleanupStack;
  readonly frontend?: Frontend | undefined;
}

/** How long the running requests get to finish before a switch. All other clients are waiting meanwhile. */
const LAST_ANSWERS_MS = 1000;
/** How long the writes that were running when the agent read a restore are still accepted. */
const LAST_WRITES_MS = 2000;
const ANSWERED_CHECK_EVERY_MS = 2;

/** Returns true until some requests have all been answered, or have had their time. */
type RunningRequests = () => boolean;

export class Listeners implements Tenant {
  readonly #parts: ListenersParts;
  readonly #faults: string[] = [];
  readonly #ports = new Map<LastingPort, Service>();
  /** What runs only while the agent is serving, each with the function that stops it if it is running. */
  readonly #tasks = new Map<() => Stop, Stop | undefined>();
  readonly #holdListeners = new Set<() => void>();
  #isServing: boolean;
  /** While writes are held, the writes that had already reached the agent. */
  #lastWrites: RunningRequests | undefined;

  constructor(parts: ListenersParts) {
    this.#parts = parts;
    this.#isServing = parts.frontend === undefined;
    if (parts.frontend !== undefined) parts.closing.add(parts.frontend.enlist(this));
  }

  /**
   * The text of the finding `open-listener`, which names the listeners that other hosts can use without a credential.
   */
  get fault(): string | undefined {
    return this.#faults.length === 0 ? undefined : this.#faults.join("; ");
  }

  /** Throws `port-in-use` and `config-invalid`. */
  async listen(listener: Listener): Promise<void> {
    const { config, guard, metrics, security, log, closing } = this.#parts;
    const { name, address } = listener;
    const listenAt = address.startsWith("/") ? { path: address } : parseAddress(address);
    const auth = new ListenerAuth(
      { api: config.api, guard, onRefused: (code) => metrics.onApiRefused(code) },
      listener,
    );
    const service = listener.protocol(auth);
    const certificate = security && certificateOf(security.credentials);
    let port: LastingPort | undefined;
    closing.add(async () => {
      port?.release(service);
      // The handlers of the disconnected clients clean up at the end of this turn, and may still need the database.
      await nextTurn();
      await nextTurn();
    });
    try {
      // If callers are identified, the limit on connections is divided fairly among them.
      const options = { isShared: listener.hasNoCallers !== true, certificate, onError: acceptWarner(log, name) };
      port = await this.keep(name, async () => openLastingPort(listenAt, service, options));
      await port.restoreFile();
    } catch (thrown) {
      if (port === undefined && !("handler" in service)) service.close?.();
      throw listenError(thrown as NodeJS.ErrnoException, name, address);
    }
    this.#ports.set(port, service);
    if (this.#isServing) port.open(service);
    else if (certificate !== undefined) port.renew(certificate);
    security?.follow((credentials) => port.renew(certificateOf(credentials)));
    if (auth.fault !== undefined) this.#faults.push(auth.fault);
    log.info({ key: name, address }, "listening");
  }

  /** Opens something that lasts as long as the ports, unless an earlier agent has opened it under the same key. */
  async keep<T extends Lasting>(key: string, open: () => Promise<T>): Promise<T> {
    const { frontend, closing } = this.#parts;
    if (frontend !== undefined) return frontend.keep(key, open);
    const opened = await open();
    closing.add(async () => opened.close());
    return opened;
  }

  /** Calls `start` when this agent gets the clients, and the function that it returns when the agent loses them. */
  whileServing(start: () => Stop): void {
    this.#tasks.set(start, this.#isServing ? start() : undefined);
    this.#parts.closing.add(() => this.#stopTask(start));
  }

  /**
   * Calls `listener` when a switch begins, or soon if it has begun, so that a request can end its wait and respond. The
   * returned function removes the listener.
   */
  onHold(listener: () => void): Stop {
    if (!this.#isServing) queueMicrotask(listener);
    this.#holdListeners.add(listener);
    return () => void this.#holdListeners.delete(listener);
  }

  resume(): void {
    this.#isServing = true;
    for (const [start, stop] of this.#tasks) this.#tasks.set(start, stop ?? start());
    for (const [port, service] of this.#ports) port.open(service);
  }

  holdWrites(holds: boolean, wasAccepting: boolean): void {
    if (!holds) this.#lastWrites = undefined;
    else if (wasAccepting) this.#lastWrites ??= this.#watchRunning(["write"], LAST_WRITES_MS);
    for (const port of this.#ports.keys()) port.holdWrites(holds);
  }

  /**
   * Whether a client's write is still running that began before writes were held. It is too late for that write to
   * wait, so the agent accepts it, just as if it had read the restore a moment later.
   */
  get isFinishingWrites(): boolean {
    return this.#lastWrites?.() === true;
  }

  async hold(): Promise<void> {
    this.#isServing = false;
    for (const port of this.#ports.keys()) port.hold();
    for (const listener of this.#holdListeners) listener();
    const areRunning = this.#watchRunning(["write", "ordinary"], LAST_ANSWERS_MS);
    while (areRunning()) await delay(ANSWERED_CHECK_EVERY_MS);
    // Only now, because DNS must still reflect the writes that were acknowledged meanwhile.
    for (const start of this.#tasks.keys()) this.#stopTask(start);
  }

  #watchRunning(kinds: readonly RequestKind[], withinMs: number): RunningRequests {
    const areAnswered = [...this.#ports.keys()].map((port) => port.watchRunning(kinds));
    const untilMs = monotonicMs() + withinMs;
    return () => monotonicMs() < untilMs && !areAnswered.every((it) => it());
  }

  #stopTask(start: () => Stop): void {
    this.#tasks.get(start)?.();
    this.#tasks.set(start, undefined);
  }
}

/** A function of its own, because the port keeps the result, and must not keep the agent with it. */
function acceptWarner(log: ListenersParts["log"], key: string): (error: Error) => void {
  return ({ message }) => log.warn({ key, error: message }, "a listener could not accept a connection");
}

function certificateOf({ certificate, key, ca }: Credentials): Certificate {
  return { cert: certificate, key, ca };
}

/**
 * Serves `/v1/watch`, on which a client watches the changes of many apps over one WebSocket. Only a limited amount of
 * data is buffered for a client that does not read, after which its watches fall behind. If such a client also keeps
 * sending invalid messages, it is disconnected.
 */
import { type ApiSocket, assertMayAccessApp, type Caller, problemOf, type SocketHandler } from "@patina/api";
import { asAppError, AppError } from "@patina/base";
import type { WatchLine } from "@patina/view";
import { z } from "zod";
import { parseWatchQuestion } from "../list-question.ts";
import type { Watcher } from "./watcher.ts";
import type { Watches } from "./watches.ts";

/** The most apps that one socket may watch. */
const APPS_PER_SOCKET_MAX = 500;
/** Includes watches that were ended by the client but are still opening or sending. */
const WATCHES_PER_SOCKET_MAX = 2 * APPS_PER_SOCKET_MAX;
/** Unread bytes per socket. Beyond this no events are taken, and the watches lag. */
const BUFFERED_BYTES_MAX = 1 << 20;

const watchRequest = z.strictObject({
  watch: z.string().min(1).max(255),
  from: z.string().max(64).optional(),
  /** The parameters of `/v1/apps/:app/watch` that select endpoints. */
  query: z.string().max(2048).optional(),
});
type WatchRequest = z.infer<typeof watchRequest>;

const request = z.union([watchRequest, z.strictObject({ unwatch: z.string().min(1).max(255) })]);

export function watchSocket(watches: Watches): SocketHandler {
  const serve: SocketHandler = (socket, caller, quotaKey) => {
    new WatchSocket(watches, socket, caller, quotaKey);
  };
  // Connecting needs the permission `discover`. `checksApps` declares that the handler checks access to each app.
  return Object.assign(serve, { need: { right: "discover", checksApps: true } as const });
}

/** One watch request. An app may be watched again before its previous watch has opened, so each has its own object. */
interface Following {
  /** Undefined until the watch has opened. */
  watcher: Watcher | undefined;
}

class WatchSocket {
  readonly #watches: Watches;
  readonly #socket: ApiSocket;
  readonly #caller: Caller | undefined;
  /** The name under which this client's watches count towards the agent's limits. */
  readonly #quotaKey: string;
  readonly #watchedApps = new Map<string, Following>();
  /** All watches that have not ended, including those of apps that the client no longer watches. */
  #unfinishedWatches = 0;
  /** The watches send one after the other, so that only one of them can overfill the socket. */
  #lastSend: Promise<unknown> = Promise.resolve();

  constructor(watches: Watches, socket: ApiSocket, caller: Caller | undefined, quotaKey: string) {
    this.#quotaKey = quotaKey;
    this.#caller = caller;
    this.#watches = watches;
    this.#socket = socket;
    socket.onMessage((text) => this.#onMessage(text));
    socket.onClose(() => this.#onClose());
  }

  #onMessage(text: string): void {
    try {
      const wanted = parse(text);
      if ("unwatch" in wanted) this.#unwatch(wanted.unwatch);
      else this.#watch(wanted);
    } catch (thrown) {
      this.#sendErrorOrDisconnect({ error: problemOf(asAppError(thrown)) });
    }
  }

  #watch(wanted: WatchRequest): void {
    const app = wanted.watch;
    if (this.#watchedApps.has(app)) return;
    if (this.#watchedApps.size >= APPS_PER_SOCKET_MAX || this.#unfinishedWatches >= WATCHES_PER_SOCKET_MAX) {
      throw new AppError("too-many", `a client can watch at most ${APPS_PER_SOCKET_MAX} apps on one socket`, {
        hint: "Unwatch some, or open another socket.",
      });
    }
    const following: Following = { watcher: undefined };
    this.#watchedApps.set(app, following);
    this.#unfinishedWatches++;
    void this.#streamEvents(wanted, following)
      .catch((thrown: unknown) => this.#sendErrorOrDisconnect({ app, error: problemOf(asAppError(thrown)) }))
      .finally(() => {
        this.#unfinishedWatches--;
        if (this.#watchedApps.get(app) === following) this.#watchedApps.delete(app);
      });
  }

  #unwatch(app: string): void {
    this.#watchedApps.get(app)?.watcher?.close();
    this.#watchedApps.delete(app);
  }

  async #streamEvents({ watch: app, from, query }: WatchRequest, following: Following): Promise<void> {
    if (this.#caller !== undefined) assertMayAccessApp(this.#caller, app);
    const watcher = await this.#watches.open(app, from, this.#quotaKey, parseWatchQuestion(new URLSearchParams(query)));
    if (this.#watchedApps.get(app) !== following) return watcher.close(); // The client has ended the watch meanwhile.
    following.watcher = watcher;
    // Inserts the app's name as the first field of the event's JSON, without parsing it.
    const withAppName = ({ text }: WatchLine): string => `{"app":${JSON.stringify(app)},${text.slice(1)}`;
    try {
      while (await watcher.ready()) await this.#sendInTurn(() => watcher.take().map(withAppName));
    } catch (thrown) {
      watcher.close();
      // Wait for room, because another watch may just have filled the socket. That is no reason to disconnect.
      await this.#sendInTurn(() => [JSON.stringify({ app, error: problemOf(asAppError(thrown)) })]);
    }
  }

  /**
   * Waits for earlier sends and for room in the socket. `texts` is called only then, so that no events are queued here.
   */
  async #sendInTurn(texts: () => readonly string[]): Promise<void> {
    const sent = this.#lastSend.then(async () => {
      await this.#socket.drained(BUFFERED_BYTES_MAX);
      for (const text of texts()) this.#socket.send(text);
    });
    this.#lastSend = sent.catch(() => undefined);
    await sent;
  }

  /** Sends an error, or disconnects a client that has stopped reading. */
  #sendErrorOrDisconnect(document: unknown): void {
    if (this.#socket.waitingBytes > BUFFERED_BYTES_MAX) this.#socket.end();
    else this.#socket.send(JSON.stringify(document));
  }

  #onClose(): void {
    for (const { watcher } of this.#watchedApps.values()) watcher?.close();
    this.#watchedApps.clear();
  }
}

function parse(text: string): z.infer<typeof request> {
  const hint =
    'Send {"watch": "APP"}, with "from" to go on after a token and "query" to select, or {"unwatch": "APP"}.';
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch (cause) {
    throw new AppError("bad-request", "the message is not JSON", { cause, hint });
  }
  const parsed = request.safeParse(document);
  if (parsed.success) return parsed.data;
  throw new AppError("bad-request", `the message does not match this socket: ${z.prettifyError(parsed.error)}`, {
    hint,
  });
}

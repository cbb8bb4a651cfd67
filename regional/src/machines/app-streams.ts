/**
 * Serves two HTTP streams of JSON lines to clients:
 * - A watch (`/v1/apps/:app/watch`) streams one app.
 * - A catalog (`/v1/catalog`) streams all apps of the region.
 *
 * Each stream subscribes to a feed, and converts the feed's lines into the route's public format.
 */
import { AppError, FairShares, type ReplicaState } from "@patina/base";
import { truncateMachines, type EndpointRules } from "@patina/endpoints";
import { monotonicMs } from "@patina/system";
import type { AppReply, Feed, LinkReply, LinkRequest, RegionPart } from "@patina/view";
import { CatalogAge } from "./catalog-age.ts";

/** The limits on open streams. */
const WATCHES_MAX = 4096;
const CATALOGS_MAX = 64;
/** How often an idle stream sends `{}` to keep its connection open. */
const WATCH_KEEPALIVE_MS = 5000;
const CATALOG_KEEPALIVE_MS = 2000;
const KEEPALIVE_LINE = "{}\n";
/** Yielded instead of a line when the feed has been quiet, so that the caller can send a keepalive. */
const QUIET = undefined;
/**
 * The most output that is queued for a slow client. Beyond this, the feed remembers only the names of the changed apps.
 */
const WAITING_MAX = { lines: 64, chars: 1 << 20 };

type Lines = AsyncGenerator<string, void, void>;

interface StreamsInputs {
  /** The feed for catalogs. */
  readonly feed: Feed;
  /** The feed for watches of one app. */
  readonly watchFeed: Feed;
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly replica: ReplicaState;
  readonly rules: EndpointRules;
}

export class AppStreams {
  readonly #inputs: StreamsInputs;
  readonly #watches = new StreamLimit(WATCHES_MAX);
  readonly #catalogs = new StreamLimit(CATALOGS_MAX);
  /** Caches the last converted line. An app's watchers receive a change one after another, so they can all reuse it. */
  #lastConversion: { readonly feedLine: string; readonly limit: number; readonly line: string | undefined } | undefined;

  constructor(inputs: StreamsInputs) {
    this.#inputs = inputs;
  }

  /**
   * Streams the app's state, with at most `limit` machines, after every change. The stream ends if this agent cannot
   * determine the state. `client` identifies the caller for the limit on streams. Throws `too-many`.
   */
  watch(app: string, limit: number, disconnected: AbortSignal, client = ""): Lines {
    return this.#watches.admit(client, disconnected, (signal) => this.#watch(app, limit, signal));
  }

  async *#watch(app: string, limit: number, signal: AbortSignal): Lines {
    let previousLine = "";
    for await (const feedLine of feedLines(this.#inputs.watchFeed, { follow: app }, WATCH_KEEPALIVE_MS, signal)) {
      if (feedLine === QUIET) {
        yield KEEPALIVE_LINE;
        continue;
      }
      const line = this.#toWatchLine(feedLine, limit);
      if (line === undefined) return;
      // If the change is invisible to this client, send a keepalive instead of repeating the line.
      yield line === previousLine ? KEEPALIVE_LINE : line;
      previousLine = line;
    }
  }

  /** Converts a feed line into the watch format. Returns undefined if the line reports a failure. */
  #toWatchLine(feedLine: string, limit: number): string | undefined {
    const last = this.#lastConversion;
    if (last?.limit === limit && last.feedLine === feedLine) return last.line;
    const { cluster, rules } = this.#inputs;
    const { part } = JSON.parse(feedLine) as AppReply<RegionPart>;
    const line = part && jsonLine({ region: cluster.name, ...truncatedPart(part, limit, rules) });
    this.#lastConversion = { feedLine, limit, line };
    return line;
  }

  /**
   * Streams every app, then a `synced` line, and then each app that changes. While any app may be out of date, further
   * lines state the age. Throws `not-ready` or `too-many`.
   */
  catalog(disconnected: AbortSignal, client = ""): Lines {
    if (!this.#inputs.replica.may("serve"))
      throw new AppError("not-ready", "this agent has not caught up with its region yet");
    return this.#catalogs.admit(client, disconnected, (signal) => this.#catalog(signal));
  }

  async *#catalog(signal: AbortSignal): Lines {
    yield jsonLine({ generation: this.#inputs.cluster.generation });
    const age = new CatalogAge(this.#inputs.replica);
    for await (const feedLine of feedLines(this.#inputs.feed, { all: true }, CATALOG_KEEPALIVE_MS, signal)) {
      const reply = feedLine === QUIET ? undefined : (JSON.parse(feedLine) as LinkReply<RegionPart>);
      if (reply !== undefined && "app" in reply) age.note(reply, monotonicMs());
      // The age comes first, so that the client never takes an old app for current.
      const ageMs = age.takeDue(monotonicMs());
      if (ageMs !== undefined) yield jsonLine({ age_ms: ageMs });
      // A reply without `app` says that every app has been sent once. A reply without `part` reports an app's failure,
      // and is skipped.
      if (reply === undefined) yield KEEPALIVE_LINE;
      else if (!("app" in reply)) yield jsonLine({ synced: true });
      else if (reply.part !== undefined) yield jsonLine(catalogEntry(reply.app, reply.part));
    }
  }
}

/** Reduces an app's state to at most `limit` machines, and omits the workers' addresses (`nodes`). */
function truncatedPart({ nodes: _nodes, ...part }: RegionPart, limit: number, rules: EndpointRules): RegionPart {
  // The part has `age_ms` only while its data may be out of date. Otherwise the age is 0.
  if (part.class === null) return { age_ms: 0, ...part };
  const machines = truncateMachines({ ...part, instances: part.machines }, limit, rules);
  const leftOut = (part.left_out ?? 0) + part.machines.length - machines.length;
  return { age_ms: 0, ...part, machines, ...(leftOut === 0 ? {} : { left_out: leftOut }) };
}

function catalogEntry(app: string, part: RegionPart): object {
  if (part.class === null) return { app };
  const instances = part.machines.filter(({ state }) => state !== "destroyed");
  return { app, instances, hosts: part.hosts, moves: part.moves, out: part.out, left_out: part.left_out };
}

function jsonLine(document: object): string {
  return `${JSON.stringify(document)}\n`;
}

/**
 * Limits the open streams of one kind, so that one client cannot take them all. At the limit, the client with the most
 * streams loses its oldest, or gets `too-many` if it is the one asking.
 */
class StreamLimit {
  readonly #open = new FairShares<AbortController>();
  readonly #max: number;

  constructor(max: number) {
    this.#max = max;
  }

  /** Admits a stream. The signal that `linesUntil` receives fires when the client disconnects or loses the stream. */
  admit(client: string, disconnected: AbortSignal, linesUntil: (signal: AbortSignal) => Lines): Lines {
    if (this.#open.size >= this.#max) this.#makeRoom(client);
    return this.#run(client, disconnected, linesUntil);
  }

  #makeRoom(client: string): void {
    const evicted = this.#open.itemToEvictFor(client);
    if (evicted === undefined)
      throw new AppError("too-many", `${this.#max} such streams are open, and this caller has its share`, {
        hint: "Ask another agent.",
      });
    this.#open.delete(evicted);
    evicted.abort();
  }

  async *#run(client: string, disconnected: AbortSignal, linesUntil: (signal: AbortSignal) => Lines): Lines {
    const eviction = new AbortController();
    this.#open.hold(eviction, client);
    try {
      yield* linesUntil(AbortSignal.any([disconnected, eviction.signal]));
    } finally {
      this.#open.delete(eviction);
    }
  }
}

/**
 * Subscribes to the feed, and yields its lines at the client's pace, until the feed ends the subscription or `signal`
 * fires.
 */
async function* feedLines(
  feed: Feed,
  request: LinkRequest,
  quietMs: number,
  signal: AbortSignal,
): AsyncGenerator<string | typeof QUIET> {
  const queue: string[] = [];
  const consumer = { isEnded: false, wake: (): void => undefined };
  const end = (): void => {
    consumer.isEnded = true;
    consumer.wake();
  };
  const send = (line: string): void => {
    queue.push(line);
    consumer.wake();
  };
  const subscription = feed.open({ send, isFull: () => isFull(queue), end });
  signal.addEventListener("abort", end, { once: true });
  subscription.handle(request);
  try {
    while (!consumer.isEnded && !signal.aborted) {
      if (queue.length === 0) {
        // Sleep until a line arrives, the stream ends, or `quietMs` has passed.
        let timer: NodeJS.Timeout | undefined;
        await new Promise<void>((wake) => {
          consumer.wake = wake;
          timer = setTimeout(wake, quietMs);
        });
        clearTimeout(timer);
      }
      const line = queue.shift() ?? QUIET;
      if (!consumer.isEnded) yield line;
    }
  } finally {
    subscription.close();
  }
}

function isFull(queue: readonly string[]): boolean {
  if (queue.length >= WAITING_MAX.lines) return true;
  return queue.reduce((chars, line) => chars + line.length, 0) >= WAITING_MAX.chars;
}

/**
 * Serves two HTTP streams of JSON lines, for clients and polling routers: `/v1/apps/:app/watch` for one app, and
 * `/v1/catalog` for all apps of the region. Each stream subscribes to a feed, the same source of app updates that
 * serves the routers' WebSocket links, and converts the updates into the route's public format.
 */
import { AppError, FairShares } from "@patina/base";
import { truncateMachines, type EndpointRules } from "@patina/endpoints";
import type { AppReply, Feed, LinkReply, LinkRequest, RegionPart } from "@patina/view";

/**
 * The limits on open streams. At a limit, the client with the most streams loses its oldest, or gets `too-many` if it
 * is the one asking.
 */
const WATCHES_MAX = 4096;
const CATALOGS_MAX = 64;
/** How often an idle stream sends `{}` to keep its connection open. */
const WATCH_KEEPALIVE_MS = 5000;
const CATALOG_KEEPALIVE_MS = 2000;
/**
 * The most output that is queued for a slow client. Beyond this, the feed remembers only the names of the changed apps.
 */
const WAITING_MAX = { lines: 64, chars: 1 << 20 };

type Lines = AsyncGenerator<string, void, void>;

export interface StreamsInputs {
  /** The feed for catalogs. */
  readonly feed: Feed;
  /** The feed for watches of one app. */
  readonly watchFeed: Feed;
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly hasSynced: () => boolean;
  readonly rules: EndpointRules;
}

export class AppStreams {
  readonly #inputs: StreamsInputs;
  readonly #watches = new FairShares<AbortController>();
  readonly #catalogs = new FairShares<AbortController>();
  /**
   * The last converted line. All watchers of an app receive a change in succession, so they can share one conversion.
   */
  #last: { readonly sent: string; readonly limit: number; readonly line: string | undefined } | undefined;

  constructor(inputs: StreamsInputs) {
    this.#inputs = inputs;
  }

  /**
   * Streams the app's state after every change, and ends if this agent cannot determine the state. `gone` fires when
   * the client disconnects, and `share` identifies the client for the limit on streams. Throws `too-many`.
   */
  watch(app: string, limit: number, gone: AbortSignal, share = ""): Lines {
    makeRoom(this.#watches, share, WATCHES_MAX);
    return counted(this.#watches, share, gone, (signal) => this.#watch(app, limit, signal));
  }

  /** Streams every app, then a `synced` line, and then each app that changes. Throws `not-ready` or `too-many`. */
  catalog(gone: AbortSignal, share = ""): Lines {
    if (!this.#inputs.hasSynced()) throw new AppError("not-ready", "this agent has not caught up with its region yet");
    makeRoom(this.#catalogs, share, CATALOGS_MAX);
    return counted(this.#catalogs, share, gone, (signal) => this.#catalog(signal));
  }

  async *#watch(app: string, limit: number, signal: AbortSignal): Lines {
    let previousLine = "";
    for await (const sent of this.#replies({ follow: app }, WATCH_KEEPALIVE_MS, signal)) {
      // A timeout counts as an unchanged state, for which only a keepalive is sent.
      const line = sent === undefined ? previousLine : this.#watchLineOf(sent, limit);
      if (line === undefined) return;
      yield line === previousLine ? lineOf({}) : line;
      previousLine = line;
    }
  }

  /**
   * Converts a line of the feed into a line of a watch. Undefined if the feed has reported a failure instead of the
   * app's state.
   */
  #watchLineOf(sent: string, limit: number): string | undefined {
    if (this.#last?.limit === limit && this.#last.sent === sent) return this.#last.line;
    const { cluster, rules } = this.#inputs;
    const { part } = JSON.parse(sent) as AppReply<RegionPart>;
    this.#last = { sent, limit, line: part && lineOf({ region: cluster.name, ...truncatedPart(part, limit, rules) }) };
    return this.#last.line;
  }

  async *#catalog(signal: AbortSignal): Lines {
    yield lineOf({ generation: this.#inputs.cluster.generation });
    for await (const sent of this.#replies({ all: true }, CATALOG_KEEPALIVE_MS, signal)) {
      const reply = sent === undefined ? undefined : (JSON.parse(sent) as LinkReply<RegionPart>);
      // The only reply without an app says that every app has been sent once. An app's failure is not passed on.
      if (reply === undefined) yield lineOf({});
      else if (!("app" in reply)) yield lineOf({ synced: true });
      else if (reply.part !== undefined) yield lineOf(catalogLineOf(reply.app, reply.part));
    }
  }

  /**
   * Subscribes to a feed and yields its lines. After `quietMs` without a line it yields undefined, so that the caller
   * can send a keepalive.
   */
  async *#replies(request: LinkRequest, quietMs: number, signal: AbortSignal): AsyncGenerator<string | undefined> {
    const state = { waiting: [] as string[], isOver: false, wake: (): void => undefined };
    const end = (): void => {
      state.isOver = true;
      state.wake();
    };
    const send = (line: string): void => {
      state.waiting.push(line);
      state.wake();
    };
    const isFull = (): boolean =>
      state.waiting.length >= WAITING_MAX.lines ||
      state.waiting.reduce((sum, { length }) => sum + length, 0) >= WAITING_MAX.chars;
    const reader = this.#inputs["follow" in request ? "watchFeed" : "feed"].open({ send, isFull, end });
    signal.addEventListener("abort", end, { once: true });
    reader.handle(request);
    try {
      while (!state.isOver && !signal.aborted) {
        let timer: NodeJS.Timeout | undefined;
        // Sleep until a line arrives, the stream ends, or `quietMs` has passed.
        if (state.waiting.length === 0)
          await new Promise<void>((wake) => (timer = setTimeout((state.wake = wake), quietMs)));
        clearTimeout(timer);
        const line = state.waiting.shift();
        if (!state.isOver) yield line;
      }
    } finally {
      reader.close();
    }
  }
}

function makeRoom(open: FairShares<AbortController>, share: string, max: number): void {
  if (open.size < max) return;
  const loser = open.itemToEvictFor(share);
  if (loser === undefined)
    throw new AppError("too-many", `${max} such streams are open, and this caller has its share`, {
      hint: "Ask another agent.",
    });
  open.delete(loser);
  loser.abort();
}

/** Registers the stream in `open` for as long as it runs, so that `makeRoom` can count and abort it. */
async function* counted(
  open: FairShares<AbortController>,
  share: string,
  gone: AbortSignal,
  linesUntil: (signal: AbortSignal) => Lines,
): Lines {
  const eviction = new AbortController();
  open.hold(eviction, share);
  try {
    yield* linesUntil(AbortSignal.any([gone, eviction.signal]));
  } finally {
    open.delete(eviction);
  }
}

/** Reduces an app's state to at most `limit` machines, and to the fields that a watch sends. */
function truncatedPart({ nodes: _nodes, ...part }: RegionPart, limit: number, rules: EndpointRules): RegionPart {
  // A null class means that the region does not have the app.
  if (part.class === null) return part;
  const machines = truncateMachines({ ...part, instances: part.machines }, limit, rules);
  const leftOut = (part.left_out ?? 0) + part.machines.length - machines.length;
  return { age_ms: 0, ...part, machines, ...(leftOut === 0 ? {} : { left_out: leftOut }) };
}

function catalogLineOf(
  app: string,
  { class: cls, machines, hosts, moves, out, left_out: leftOut }: RegionPart,
): object {
  if (cls === null) return { app };
  return {
    app,
    instances: machines.filter(({ state }) => state !== "destroyed"),
    hosts,
    moves,
    out,
    left_out: leftOut,
  };
}

function lineOf(document: object): string {
  return `${JSON.stringify(document)}\n`;
}

/**
 * The streams that routers of earlier releases follow, and programs may: `/v1/apps/:app/watch` and `/v1/catalog`. Each is a reader of the
 * feed that links use, in another format.
 */
import { AppError } from "@patina/base";
import { cutMachines, type EndpointRules } from "@patina/endpoints";
import type { Feed, LinkReply, LinkRequest, RegionPart } from "@patina/view";

/** Open streams. Further ones are refused with `too-many`. */
const WATCHES_MAX = 4096;
const CATALOGS_MAX = 64;
/** How often a line without fields keeps a quiet stream open. */
const WATCH_KEEPALIVE_MS = 5000;
const CATALOG_KEEPALIVE_MS = 2000;
/** Lines that wait for a slow reader. Beyond this the feed keeps only the names of changed apps. */
const WAITING_MAX = { lines: 64, chars: 1 << 20 };

type Lines = AsyncGenerator<string, void, void>;

export interface StreamsInputs {
  readonly feed: Feed;
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly hasSynced: () => boolean;
  readonly rules: EndpointRules;
}

export class ReleasedStreams {
  readonly #inputs: StreamsInputs;
  #watches = 0;
  #catalogs = 0;

  constructor(inputs: StreamsInputs) {
    this.#inputs = inputs;
  }

  /** The app's state with every change. It ends when this agent cannot tell. Throws `too-many`. */
  watch(app: string, limit: number, signal: AbortSignal): Lines {
    if (this.#watches >= WATCHES_MAX)
      throw new AppError("too-many", `${WATCHES_MAX} apps are watched`, { hint: "Watch at another agent." });
    return this.#watch(app, limit, signal);
  }

  /** Every app, `synced`, and then each app that changes. Throws `not-ready` and `too-many`. */
  catalog(signal: AbortSignal): Lines {
    if (!this.#inputs.hasSynced()) throw new AppError("not-ready", "this agent has not caught up with its region yet");
    if (this.#catalogs >= CATALOGS_MAX)
      throw new AppError("too-many", `${CATALOGS_MAX} readers follow this agent`, { hint: "Ask another agent." });
    return this.#catalog(signal);
  }

  async *#watch(app: string, limit: number, signal: AbortSignal): Lines {
    this.#watches++;
    try {
      let said = "";
      for await (const reply of this.#replies({ follow: app }, WATCH_KEEPALIVE_MS, signal)) {
        const part = reply !== undefined && "app" in reply ? reply.part : undefined;
        if (reply !== undefined && part === undefined) return;
        const line =
          part === undefined
            ? said
            : lineOf({ region: this.#inputs.cluster.name, ...firstOf(part, limit, this.#inputs.rules) });
        yield line === said ? lineOf({}) : line;
        said = line;
      }
    } finally {
      this.#watches--;
    }
  }

  async *#catalog(signal: AbortSignal): Lines {
    this.#catalogs++;
    try {
      yield lineOf({ generation: this.#inputs.cluster.generation });
      for await (const reply of this.#replies({ all: true }, CATALOG_KEEPALIVE_MS, signal)) {
        if (reply === undefined || !("app" in reply)) yield lineOf(reply === undefined ? {} : { synced: true });
        else if (reply.part !== undefined) yield lineOf(catalogLineOf(reply.app, reply.part));
      }
    } finally {
      this.#catalogs--;
    }
  }

  /** Yields undefined after a quiet time. */
  async *#replies(
    request: LinkRequest,
    quietMs: number,
    signal: AbortSignal,
  ): AsyncGenerator<LinkReply<RegionPart> | undefined> {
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
    const reader = this.#inputs.feed.open({ send, isFull, end });
    signal.addEventListener("abort", end, { once: true });
    reader.handle(request);
    try {
      while (!state.isOver && !signal.aborted) {
        let timer: NodeJS.Timeout | undefined;
        if (state.waiting.length === 0)
          await new Promise<void>((wake) => (timer = setTimeout((state.wake = wake), quietMs)));
        clearTimeout(timer);
        const line = state.waiting.shift();
        if (!state.isOver) yield line === undefined ? undefined : (JSON.parse(line) as LinkReply<RegionPart>);
      }
    } finally {
      reader.close();
    }
  }
}

function firstOf(part: RegionPart, limit: number, rules: EndpointRules): RegionPart {
  if (part.class === null) return part;
  const machines = cutMachines({ ...part, instances: part.machines }, limit, rules);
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

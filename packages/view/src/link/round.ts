/**
 * Holds one request to other agents, and splits the response among the callers that share it. For example, if clients
 * look up `shop` and `blog` at the same moment, a router asks an agent in iad for both apps at once. The request is
 * called a round, because `Rounds` may send it to several agents (peers) in turn until one responds.
 *
 * `Part` is the type of one app's state, and `api` is an agent's address.
 */
import type { Cancel } from "../clock.js";
import type { Answer, AppReply, Question } from "../wire/messages.js";
import type { Mirror } from "./mirror.js";
import type { Peer } from "./peer.js";

export type AskResult<Part> =
  /** An agent responded. */
  | {
      readonly api: string;
      /** The app's state, or the reason why the agent cannot supply it. */
      readonly reply: AppReply<Part> | undefined;
      /**
       * A client that wants to read its own write can ask the agent to wait for that write. This is true if the agent
       * has waited, and false if the write was made in another region.
       */
      readonly waited: boolean | undefined;
      /** True if `reply` is missing because the app's latest state is still on its way. */
      readonly isUnsent: boolean;
      /** How far the responding agent's replica lags behind its region. */
      readonly staleMs: number;
      /** When the app's state arrived, if it came through a subscription before this response. */
      readonly arrivedMs?: number | undefined;
    }
  /** No agent gave a usable response. */
  | { readonly api?: undefined; readonly failure: string };

export interface Caller<Part> {
  /** The app to fetch, or undefined for a mere ping. */
  readonly app: string | undefined;
  readonly done: (result: AskResult<Part>) => void;
}

export interface PeerResponse<Part> {
  readonly peer: Peer<Part>;
  readonly answer: Answer<Part>;
  /** When the request was sent. */
  readonly sentMs: number;
}

export class Round<Part> {
  readonly question: Question;
  readonly callers: readonly Caller<Part>[];
  readonly tried = new Set<Peer<Part>>();
  /** Agents that may still answer. */
  readonly awaited = new Set<Peer<Part>>();
  /** Why each attempt failed, as in `10.0.0.1:7101: it has not caught up`. */
  readonly reasons: string[] = [];
  /** The response of an agent whose data is incomplete or outdated. It is used if no better one arrives. */
  secondBest: PeerResponse<Part> | undefined;
  /** Cancels the hedge timer, which asks a further agent if the response is slow. */
  cancelHedge: Cancel | undefined;
  cancelDeadline: Cancel | undefined;

  constructor(requestNumber: number, callers: readonly Caller<Part>[], otherFields?: Omit<Question, "ask" | "apps">) {
    const apps = [...new Set(callers.flatMap(({ app }) => app ?? []))];
    this.question = { ask: requestNumber, ...(apps.length === 0 ? {} : { apps }), ...otherFields };
    this.callers = callers;
  }

  /** Stops waiting for this agent. Returns false if the round was not waiting for it. */
  giveUpOn(peer: Peer<Part>, reason: string): boolean {
    if (!this.awaited.delete(peer)) return false;
    this.reasons.push(`${peer.api}: ${reason}`);
    return true;
  }

  stopTimers(): void {
    this.cancelHedge?.();
    this.cancelDeadline?.();
  }
}

/**
 * Returns a function that extracts one app's result from a response.
 *
 * One agent, the primary, pushes the subscribed apps into the cache `mirror`. Its responses do not repeat those apps,
 * so their results come from the cache. If another agent has responded, `mirror` is undefined.
 */
export function resultsOf<Part>(api: string, answer: Answer<Part>, mirror: Mirror<Part> | undefined) {
  const { apps = [], owed = [], waited, stale_ms: staleMs = 0 } = answer;
  const repliesInResponse = new Map(apps.map((reply) => [reply.app, reply]));

  return (app: string | undefined): AskResult<Part> => {
    if (app === undefined) return { api, reply: undefined, waited, isUnsent: false, staleMs };
    // An `owed` app has no reply: its latest state is too large for the response, or has not reached the cache yet. Any
    // other app comes from the response, or else from the cache.
    const reply = owed.includes(app) ? undefined : (repliesInResponse.get(app) ?? cachedReply(mirror, app));
    const arrivedMs = repliesInResponse.has(app) ? undefined : mirror?.get(app)?.atMs;
    return { api, reply, waited, isUnsent: reply === undefined, staleMs, arrivedMs };
  };
}

/** Converts a cache entry to a reply. An entry with neither a state nor a failure gives an empty failure message. */
function cachedReply<Part>(mirror: Mirror<Part> | undefined, app: string): AppReply<Part> | undefined {
  const cached = mirror?.get(app);
  if (cached === undefined) return undefined;
  const { part, failure } = cached;
  if (failure === undefined && part) return { app, part };
  return { app, failure: failure ?? "" };
}

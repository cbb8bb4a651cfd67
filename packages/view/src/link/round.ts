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
      readonly reply: AppReply<Part> | undefined;
      /** A request may ask the agent to wait for a write. It can do so only for a write in its own region. */
      readonly waited: boolean | undefined;
      /** There is no `reply`, because the app's latest state is still on its way. */
      readonly isUnsent: boolean;
      /** How stale the responding agent's replica is. */
      readonly staleMs: number;
      /** When the app's state arrived, if it came through a subscription before this response. */
      readonly arrivedMs?: number | undefined;
    }
  | { readonly api?: undefined; readonly failure: string };

export interface Caller<Part> {
  /** Undefined to learn only which agent answers. */
  readonly app: string | undefined;
  readonly done: (result: AskResult<Part>) => void;
}

export class Round<Part> {
  readonly question: Question;
  readonly callers: readonly Caller<Part>[];
  readonly tried = new Set<Peer<Part>>();
  /** Agents that may still answer. */
  readonly awaited = new Set<Peer<Part>>();
  /** Why each attempt failed, as in `10.0.0.1:7101: it has not caught up`. */
  readonly reasons: string[] = [];
  /** The response of an agent that has not caught up. It is used if no better one arrives. */
  secondBest: { readonly peer: Peer<Part>; readonly answer: Answer<Part>; readonly sentMs: number } | undefined;
  /** Cancels the timer that also asks the next agent if the current one is slow. */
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
 * Returns a function that gives each caller its result.
 *
 * One of the agents continuously sends us the apps that we subscribe to, and `mirror` caches them. That agent omits
 * those apps from its responses, so they are read from the mirror. For any other agent, `mirror` is undefined.
 */
export function resultsOf<Part>(api: string, answer: Answer<Part>, mirror: Mirror<Part> | undefined) {
  const { apps = [], owed = [], waited, stale_ms: staleMs = 0 } = answer;
  const embeddedReplies = new Map(apps.map((reply) => [reply.app, reply]));

  return (app: string | undefined): AskResult<Part> => {
    if (app === undefined) return { api, reply: undefined, waited, isUnsent: false, staleMs };
    // Take the app from the response, or else from the mirror. If the agent says that it still owes us the app, which
    // was too large for the response or has an update on its way, neither has the latest state.
    const reply = owed.includes(app) ? undefined : (embeddedReplies.get(app) ?? cachedReply(mirror, app));
    const arrivedMs = embeddedReplies.has(app) ? undefined : mirror?.get(app)?.atMs;
    return { api, reply, waited, isUnsent: reply === undefined, staleMs, arrivedMs };
  };
}

/** Presents a cached app like a reply. An entry without a state counts as a failure, even if it has no reason. */
function cachedReply<Part>(mirror: Mirror<Part> | undefined, app: string): AppReply<Part> | undefined {
  const cached = mirror?.get(app);
  if (cached === undefined) return undefined;
  const { part, failure } = cached;
  if (failure === undefined && part) return { app, part };
  return { app, failure: failure ?? "" };
}

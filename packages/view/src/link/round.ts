/** One question of a link on its way through the agents. All callers of one moment share it. */
import type { Cancel } from "../clock.js";
import type { Answer, AppReply, Question } from "./messages.js";
import type { Peer } from "./peer.js";

export type Told<Part> =
  | { readonly api: string; readonly reply: AppReply<Part> | undefined; readonly waited: boolean | undefined }
  | { readonly api?: undefined; readonly failure: string };

export interface Caller<Part> {
  /** Undefined to learn only which agent answers. */
  readonly app: string | undefined;
  readonly done: (told: Told<Part>) => void;
}

export class Round<Part> {
  readonly question: Question;
  readonly callers: readonly Caller<Part>[];
  readonly tried = new Set<Peer<Part>>();
  /** Agents that may still answer. */
  readonly open = new Set<Peer<Part>>();
  readonly reasons: string[] = [];
  /** The answer of an agent that has not caught up. It counts if no other comes. */
  secondBest: { readonly peer: Peer<Part>; readonly answer: Answer<Part>; readonly sentMs: number } | undefined;
  cancelHedge: Cancel | undefined;
  cancelDeadline: Cancel | undefined;

  constructor(ask: number, callers: readonly Caller<Part>[], more?: Omit<Question, "ask" | "apps">) {
    const apps = [...new Set(callers.flatMap(({ app }) => app ?? []))];
    this.question = { ask, ...(apps.length === 0 ? {} : { apps }), ...more };
    this.callers = callers;
  }

  /** False if the round did not wait for this agent. */
  giveUpOn(peer: Peer<Part>, reason: string): boolean {
    if (!this.open.delete(peer)) return false;
    this.reasons.push(`${peer.api}: ${reason}`);
    return true;
  }

  stopTimers(): void {
    this.cancelHedge?.();
    this.cancelDeadline?.();
  }
}

/** What the observer needs of each interface. */
import type { Host } from "../fleet/host.js";
import type { Machine } from "../fleet/machines.js";

/** One question that is asked again and again. */
export interface Question {
  readonly host: Host;
  readonly app: string;
  /** With the right `read`. */
  readonly token: string;
  /** A later answer is no answer. */
  readonly answerWithinMs: number;
  /** Aborts when the question is no longer asked. */
  readonly over: AbortSignal;
}

/** A region that a placement itself names as missing. */
export interface Gap {
  readonly region: string;
  readonly reason: string;
}

export interface Answer {
  readonly endpoints: readonly string[];
  /** For how long the interface declares that its answer may be cached. */
  readonly cachedMs?: number;
  readonly gaps?: readonly Gap[];
}

/** Throws if there is no answer. An interface that gives a part at a time asks on while one of the `expected` endpoints is missing. */
export type Ask = (expected: readonly string[]) => Promise<Answer>;

export interface Probe {
  /** Which machines it lists at a worker. At a router, every interface lists the whole fleet's. */
  readonly atWorkers: "fleet" | "region";
  /** How it names a machine. */
  readonly lists: keyof Pick<Machine, "address" | "ip">;
  readonly open: (question: Question) => Ask;
}

/** What the observer needs of each interface. */
import type { Host } from "../fleet/host.ts";
import type { Machine } from "../fleet/machines.ts";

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

/** Where a client that follows the answer sends its requests. */
export interface Traffic {
  /** By endpoint, in any unit. */
  readonly parts: ReadonlyMap<string, number>;
  /** The interface cannot tell weights. */
  readonly hasNoWeights?: boolean;
}

export interface Answer {
  readonly endpoints: readonly string[];
  /** Undefined for an interface that lists machines without steering among them. */
  readonly traffic?: Traffic;
  /** The answer had no room for further machines. */
  readonly isCut?: boolean;
  /** Critical endpoints behind passing ones. */
  readonly rankedLast?: readonly string[];
  /** The answer says that the app runs nowhere. */
  readonly isAbsent?: boolean;
  /** The interface gives only the nearest region that has endpoints. */
  readonly isOfOneRegion?: boolean;
  /** The answer names this region as its only one. It may also have a machine that has just moved from there. */
  readonly onlyRegion?: string;
  /** The interface leaves a lost region out while another has endpoints. */
  readonly omitsLost?: boolean;
  /** The age that the answer states for a region; undefined if it promises nothing about that region. */
  readonly ageMsOf?: (region: string) => number | undefined;
  /** For how long the interface declares that its answer may be cached. */
  readonly cachedMs?: number;
  readonly gaps?: readonly Gap[];
}

/** Throws if there is no answer. An interface that gives a part at a time asks on while one of the `running` machines is missing. */
export type Ask = (running: readonly Machine[]) => Promise<Answer>;

export interface Probe {
  /** Which machines it lists at a worker. At a router, every interface lists the whole fleet's. */
  readonly atWorkers: "fleet" | "region";
  /** How it names a machine. */
  readonly lists: keyof Pick<Machine, "address" | "ip">;
  readonly open: (question: Question) => Ask;
}

/**
 * The results of `patina checkpoint doctor`, which tests whether an object store is suitable for checkpoints. A probe
 * is the result of one test, such as "read after write". An examination holds all probes of one store, together with an
 * overall verdict.
 */
import { messageOf } from "@patina/base";

export interface Probe {
  /** The name of the test, such as "clock". */
  readonly question: string;
  /** A `bad` result makes the store unusable, whereas `advice` is only a recommendation. */
  readonly verdict: "good" | "advice" | "bad";
  /** What the test observed, in words for the operator. */
  readonly found: string;
}

/**
 * The overall verdict on a store:
 *
 * - `create-only`: the store never overwrites an object, and meets all other requirements.
 * - `rendezvous-only`: two writers of the same key may overwrite each other. This is safe for agents, which use
 *   different keys for different data, but not for two simultaneous restores.
 * - `unusable`: the store loses, changes or replaces objects.
 */
export type StoreUsability = "create-only" | "rendezvous-only" | "unusable";

export interface Examination {
  readonly store: string;
  readonly level: StoreUsability;
  readonly probes: readonly Probe[];
}

/** Runs one test. If the test throws, the error becomes a `bad` result. */
export async function probe(question: string, ask: () => Promise<Omit<Probe, "question">>): Promise<Probe> {
  try {
    return { question, ...(await ask()) };
  } catch (error) {
    return { question, verdict: "bad", found: messageOf(error) };
  }
}

export const good = (found: string): Omit<Probe, "question"> => ({ verdict: "good", found });
export const advice = (found: string): Omit<Probe, "question"> => ({ verdict: "advice", found });
export const bad = (found: string): Omit<Probe, "question"> => ({ verdict: "bad", found });

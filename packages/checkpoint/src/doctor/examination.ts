/** The result of examining an object store: one probe per question, and an overall verdict. */
import { messageOf } from "@patina/base";

export interface Probe {
  readonly question: string;
  /** `bad` makes the store unusable; `advice` does not. */
  readonly verdict: "good" | "advice" | "bad";
  readonly found: string;
}

/**
 * - `create-only`: meets all needs of checkpoints.
 * - `rendezvous-only`: two writers of one key may overwrite each other. Agents use distinct keys for distinct data, but two restores do not.
 * - `unusable`: loses, changes or replaces objects.
 */
export type StoreUsability = "create-only" | "rendezvous-only" | "unusable";

export interface Examination {
  readonly store: string;
  readonly level: StoreUsability;
  readonly probes: readonly Probe[];
}

/** Runs one check. An error is a result, too. */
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

/** Asks a DNS and an HTTP server at a fixed rate, from a process of its own, while something else keeps the server busy. */
import { fork } from "node:child_process";
import { once } from "node:events";

export interface Questions {
  /** `IP:PORT`, and the names to ask for. */
  readonly dns: { readonly address: string; readonly names: readonly string[] };
  readonly http?: { readonly url: string; readonly paths: readonly string[] };
  /** An echo has no records. Any other answer without one counts as lost. */
  readonly isEcho?: boolean;
  /** Default: 500. */
  readonly dnsPerSecond?: number;
  /** How long the first answers are not counted. Default: two seconds. */
  readonly warmUpMs?: number;
}

export type Pace = Pick<Questions, "dnsPerSecond" | "warmUpMs">;

/** In ms from the planned time of each question, so that a stalled server cannot slow its questions down. Infinity for a lost one. */
export type Latencies = Record<"dns" | "http", number[]>;

export async function askedWhile(questions: Questions, during: () => Promise<unknown>): Promise<Latencies> {
  const child = fork(new URL("./steady-questions.child.ts", import.meta.url), { serialization: "advanced" });
  const ended = once(child, "exit").then(() => Promise.reject(new Error("the asking process has ended")));
  const next = async (): Promise<unknown> => (await Promise.race([once(child, "message"), ended]))[0];
  try {
    child.send(questions);
    await next();
    await during();
    child.send("over");
    return (await next()) as Latencies;
  } finally {
    child.kill();
  }
}

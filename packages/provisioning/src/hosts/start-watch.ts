/** Follows the start of this host's agent, which may wait for its store without end. */
import { setTimeout as delay } from "node:timers/promises";
import { AppError } from "@patina/base";
import { readWait } from "@patina/data-dir";
import { monotonicMs } from "@patina/system";

export interface Patience {
  /** Counts only while the agent waits. A restore may take any time. */
  readonly waitMs: number;
  readonly tell: (text: string) => void;
}

const LOOK_EVERY_MS = 250;
const TELL_AGAIN_AFTER_MS = 60_000;

/** Tells why the agent waits until `started` settles, and throws its error. Returns `not-ready` once the patience is over. */
export async function watchStart(
  started: Promise<unknown>,
  nodeDir: string,
  { waitMs, tell }: Patience,
): Promise<AppError | undefined> {
  const ended = started.then(() => true);
  let told = { code: "", atMs: 0 };
  for (let waitedMs = 0; !(await Promise.race([ended, delay(LOOK_EVERY_MS, false)]));) {
    const wait = readWait(nodeDir);
    if (wait === undefined) continue;
    const text = `the agent has no usable data, and waits for its store: ${wait.reason}`;
    if ((waitedMs += LOOK_EVERY_MS) >= waitMs) {
      const hint = `${wait.hint} The agent goes on waiting, and starts by itself once it can.`.trim();
      return new AppError("not-ready", text, { hint });
    }
    if (wait.code === told.code && monotonicMs() - told.atMs < TELL_AGAIN_AFTER_MS) continue;
    told = { code: wait.code, atMs: monotonicMs() };
    tell(`${text}\n  ${wait.hint}`.trimEnd());
  }
  return undefined;
}

/** The parts of a running year that its operations and accidents share. */
import { EXIT } from "@patina/base";
import { type CommandResult, expectThat, type Fleet, type Host, until } from "@patina/testkit";
import type { Credentials } from "./checks/credentials.js";
import type { Ledger } from "./checks/ledger.js";
import type { Proxy } from "./checks/proxy.js";
import type { Verdicts } from "./checks/verdicts.js";
import { WITHIN_MS } from "./delays.js";
import type { Services } from "./services.js";
import type { Store } from "./store.js";

export const REGIONS = ["iad", "fra"] as const;
export const GLOBAL = "global";

export interface World {
  readonly fleet: Fleet;
  /** Undefined if the checkpoints are in a directory. */
  readonly store: Store | undefined;
  readonly services: Services;
  /** Undefined without HAProxy. */
  readonly proxy: Proxy | undefined;
  readonly verdicts: Verdicts;
  readonly ledger: Ledger;
  readonly credentials: Credentials;
  readonly say: (line: string) => void;
}

/** The world during one episode. */
export interface Scene extends World {
  /** Hosts whose processes the operation or an accident controls. No other accident stops or starts them. */
  readonly claimed: Set<Host>;
  /** By cluster or `store`, since when writes may not have reached it whole. */
  readonly disturbedMs: Map<string, number>;
  /** Resolves when the episode's accidents have ended. */
  readonly calm: () => Promise<unknown>;
}

export function disturb({ disturbedMs }: Scene, what: string): void {
  if (!disturbedMs.has(what)) disturbedMs.set(what, performance.now());
}

export function whereIs(cluster: string): string[] {
  return cluster === GLOBAL ? ["--global"] : ["--region", cluster];
}

/** Runs `patina` until it succeeds, as an operator does while an accident is in the way. Returns what it has printed. */
export async function patina({ fleet, say }: World, ...args: readonly string[]): Promise<string> {
  const line = `patina ${args.join(" ")}`;
  let result: CommandResult | undefined;
  const hasSucceeded = async (): Promise<boolean> => {
    const isFirst = result === undefined;
    result = args[0] === "fleet" ? await fleet.provision(...args.slice(1)) : await fleet.patina(...args);
    expectThat(result.status !== EXIT.internal && result.status !== EXIT.usage, `${line}: ${result.stderr}`);
    const reason = (result.stderr.trim() || result.stdout.trim()).split("\n").at(-1);
    if (isFirst && result.status !== 0) say(`repeats ${line} (exit status ${result.status}): ${reason}`);
    return result.status === 0;
  };
  await until(() => `${line}: ${result?.stderr}${result?.stdout}`, hasSucceeded, WITHIN_MS);
  return result?.stdout ?? "";
}
